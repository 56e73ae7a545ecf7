using PgCluster.Engine.Features.Clients;

namespace PgCluster.Engine.Features.VirtualAddress;

/// <summary>The virtual address on this node's host. Methods throw <see cref="PgClusterException"/>.</summary>
internal interface IAddressHost
{
    /// <summary>Whether the kernel has the address, whichever program added it.</summary>
    bool IsAssigned();

    /// <summary>Throws unless this host could take the address, and its pooler or server would accept connections there.</summary>
    Task CheckAsync(CancellationToken cancellationToken);

    /// <summary>Adds or renews the address for <see cref="AddressTiming.Lifetime"/>, and announces it.</summary>
    /// <param name="within">The time after which the request is dropped, and false is returned; null for no limit.</param>
    Task<bool> HoldAsync(TimeSpan? within, CancellationToken cancellationToken);

    /// <summary>Removes the address. Returns false if the host did not have it.</summary>
    Task<bool> ReleaseAsync(CancellationToken cancellationToken);

    /// <summary>Removes an address that no host will take. Its clients are reset first, because nothing can reach them later.</summary>
    Task RetireAsync(CancellationToken cancellationToken);

    /// <summary>The clients that are connected to this host through the address, as host:port, in a stable order.</summary>
    string[] ListClients();

    /// <summary>Closes this host's end of those connections, so that their transactions are rolled back.</summary>
    Task CloseClientsAsync(CancellationToken cancellationToken);

    /// <summary>Resets the connections that these clients have to a former holder. Their connections to this host continue.</summary>
    Task ResetAsync(IReadOnlyCollection<string> clients, CancellationToken cancellationToken);

    /// <summary>Whether any host accepts or refuses a connection to the address. The token is the only timeout.</summary>
    Task<bool> AnswersAsync(CancellationToken cancellationToken);

    /// <summary>Runs virtual_address.callback.</summary>
    Task RunCallbackAsync(bool holds, CancellationToken cancellationToken);

    /// <summary>Connects through the address, and verifies the local certificate. Returns the problem, or null.</summary>
    Task<string?> TryAsClientAsync(CancellationToken cancellationToken);

    /// <summary>Why clients would reject the certificate of this host's pooler or server at the address; null if they would not.</summary>
    Task<string?> FindCertificateFaultAsync(CancellationToken cancellationToken);

    /// <summary>Logs in through an address that follows the primary, and verifies that the server accepts writes.</summary>
    Task<ProbeResult> LogInAsync(CancellationToken cancellationToken);
}
