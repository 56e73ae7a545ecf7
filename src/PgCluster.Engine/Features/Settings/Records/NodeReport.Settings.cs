using PgCluster.Engine.Features.Settings;

namespace PgCluster.Engine.Cluster;

internal sealed partial record NodeReport
{
    /// <summary>The state of the managed settings; null when the cluster has none, and from an older agent.</summary>
    public SettingsStatus? Settings { get; init; }
}
