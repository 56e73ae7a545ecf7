using PgCluster.Engine.Features.VirtualAddress;

namespace PgCluster.Engine.Ports;

internal partial interface IClusterPeers
{
    /// <inheritdoc cref="Node"/>
    IAddressAgent Address(string name);
}
