using PgCluster.Engine.Features.MajorUpgrade;
using PgCluster.Engine.Operations;

namespace PgCluster.Engine.Ports;

internal partial interface IClusterPeers
{
    /// <inheritdoc cref="Node"/>
    IUpgradeAgent Upgrades(string name);
}
