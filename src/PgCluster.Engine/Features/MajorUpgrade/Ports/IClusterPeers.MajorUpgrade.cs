using PgCluster.Engine.Features.MajorUpgrade;

namespace PgCluster.Engine.Ports;

internal partial interface IClusterPeers
{
    /// <inheritdoc cref="Node"/>
    IUpgradeAgent Upgrades(string name);
}
