using PgCluster.Engine.Agent;
using PgCluster.Engine.Configuration;
using PgCluster.Engine.Operations;
using PgCluster.Engine.Ports;
using PgCluster.Engine.Rules;

namespace PgCluster.Engine.State;

internal sealed partial record NodeReport
{
    /// <summary>The state of the managed settings; null when the cluster has none, and from an older agent.</summary>
    public SettingsStatus? Settings { get; init; }
}
