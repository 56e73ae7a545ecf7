using PgCluster.Engine.Features.Backups;
using PgCluster.Engine.Operations;

namespace PgCluster.Engine.Ports;

internal partial interface IClusterPeers
{
    /// <inheritdoc cref="Node"/>
    IBackupAgent Backups(string name);
}
