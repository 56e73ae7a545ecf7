using PgCluster.Engine.Features.Backups;

namespace PgCluster.Engine.Ports;

internal partial interface IClusterPeers
{
    /// <inheritdoc cref="Node"/>
    IBackupAgent Backups(string name);
}
