namespace PgCluster.Engine.Features.VirtualAddress;

/// <summary>One agent's part in the virtual address. There is one implementation for each value of virtual_address.follows.</summary>
internal interface IAddressKeeper : IAddressAgent
{
    LocalAddress Local { get; }

    AddressStatus Status { get; }

    IEnumerable<(string Name, Func<CancellationToken, Task> RunAsync)> Loops { get; }

    /// <summary>Receives the etcd state of each round.</summary>
    void Observe(ClusterState state);
}
