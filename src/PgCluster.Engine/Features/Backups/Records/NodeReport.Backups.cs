using PgCluster.Engine.Features.Backups;

namespace PgCluster.Engine.Cluster;

internal sealed partial record NodeReport
{
    /// <summary>Null when the agent has no backup repository, and from an older agent.</summary>
    public NodeBackupState? Backup { get; init; }
}
