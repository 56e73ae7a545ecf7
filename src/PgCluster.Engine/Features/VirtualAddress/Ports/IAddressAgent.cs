namespace PgCluster.Engine.Features.VirtualAddress;

/// <summary>An agent's part in the virtual address. No call uses etcd or PostgreSQL.</summary>
internal interface IAddressAgent
{
    Task<AddressMessage> ExchangeAsync(AddressMessage message, CancellationToken cancellationToken);

    /// <summary>Passes the address on if another node can take it, and declines it for a minute.</summary>
    Task LeaveAsync(CancellationToken cancellationToken);

    /// <inheritdoc cref="IAddressHost.TryAsClientAsync"/>
    Task<string?> TryAsClientAsync(CancellationToken cancellationToken);
}
