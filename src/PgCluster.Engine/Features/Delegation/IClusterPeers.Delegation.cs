using PgCluster.Engine.Features.Delegation;
using PgCluster.Engine.Operations;

namespace PgCluster.Engine.Ports;

internal partial interface IClusterPeers
{
    /// <inheritdoc cref="Node"/>
    IOperationHost Operations(string name);
}
