using PgCluster.Engine.Features.VirtualAddress;

namespace PgCluster.Engine.Cluster;

internal sealed partial record NodeReport
{
    /// <summary>Null if the agent's configuration has no virtual address.</summary>
    public AddressStatus? VirtualAddress { get; init; }
}
