namespace PgCluster.Engine.Features.VirtualAddress;

/// <summary>An agent's part in the virtual address. Neither call uses etcd or PostgreSQL.</summary>
internal interface IAddressAgent
{
    Task<AddressMessage> ExchangeAsync(AddressMessage message, CancellationToken cancellationToken);

    /// <inheritdoc cref="IAddressHost.TryAsClientAsync"/>
    Task<string?> TryAsClientAsync(CancellationToken cancellationToken);
}
