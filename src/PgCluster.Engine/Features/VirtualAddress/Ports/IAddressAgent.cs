namespace PgCluster.Engine.Features.VirtualAddress;

/// <summary>An agent's part in the virtual address. No call uses etcd.</summary>
internal interface IAddressAgent
{
    Task<AddressMessage> ExchangeAsync(AddressMessage message, CancellationToken cancellationToken);

    /// <summary>Passes the address on if another node can take it, and declines it for a minute.</summary>
    Task LeaveAsync(CancellationToken cancellationToken);

    /// <inheritdoc cref="IAddressHost.TryAsClientAsync"/>
    /// <exception cref="PgClusterException">
    /// <see cref="Reason.InvalidConfiguration"/>: an address that follows the primary responds, but no login is possible there.
    /// </exception>
    Task<string?> TryAsClientAsync(CancellationToken cancellationToken);
}
