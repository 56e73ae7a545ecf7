using PgCluster.Engine.Features.Delegation;

namespace PgCluster.Engine.Ports;

internal partial interface IClusterPeers
{
    /// <inheritdoc cref="Node"/>
    IOperationHost Operations(string name);
}
