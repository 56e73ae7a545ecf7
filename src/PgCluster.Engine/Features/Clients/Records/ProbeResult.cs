namespace PgCluster.Engine.Features.Clients;

/// <summary>Where the probe logs in.</summary>
/// <param name="Database">The name at that address.</param>
internal sealed record ProbeRoute(string Host, int Port, string Database)
{
    /// <summary>The CA that signs the certificate at that address; empty if it is unknown.</summary>
    public string CaFile { get; init; } = "";

    /// <summary>The DNS name for which that certificate must be valid; null for <see cref="Host"/>.</summary>
    public string? CertifiedName { get; init; }

    /// <summary>The server and database to which a pooler sends the probe; null for a server.</summary>
    public ProbeRoute? Server { get; init; }

    /// <summary>The route through a site's virtual address to the server; null unless that address follows the primary.</summary>
    public static ProbeRoute? ToPrimaryAddress(ClusterConfig site) => VirtualAddressConfig.ServerEndPointOf(site) is { } address
        ? new ProbeRoute(address.Host, address.Port, "postgres").VerifiedWith(site.Postgres.CaFile, site)
        : null;

    /// <summary>
    /// This route with the verification that an application would use. An external certificate is verified with its own CA, for the DNS
    /// name of this address or else of the cluster. Without such a name, it is not verified.
    /// </summary>
    /// <param name="caFile">The CA of a certificate that is not external.</param>
    public ProbeRoute VerifiedWith(string caFile, ClusterConfig config)
    {
        if (!config.Certificate.IsExternal)
        {
            return this with { CaFile = caFile, CertifiedName = null };
        }

        var name = CertificateConfig.NameFor(config, Host) is var own && own != Host ? own : config.Certificate.Names.ElementAtOrDefault(0);
        return this with { CaFile = name is null ? "" : config.Certificate.CaFile, CertifiedName = name };
    }

    /// <summary>
    /// The route through the virtual address to another host's pooler. An external certificate there need not have this host's name, and
    /// the check ApplicationCertificate verifies it.
    /// </summary>
    public ProbeRoute Through(HostPort address) =>
        new(address.Host, address.Port, Database) { CaFile = CertifiedName is null ? CaFile : "" };

    public override string ToString() => new HostPort(Host, Port).ToString();
}

internal enum ProbeOutcome
{
    /// <summary>No probe was possible, for example without its role. Nothing is known about the clients.</summary>
    Unavailable,

    /// <summary>No probe was due: the pooler is paused, or points to another cluster.</summary>
    Skipped,

    /// <summary>The login and a query on the primary have succeeded.</summary>
    Queried,

    Committed,

    /// <summary>No connection was accepted.</summary>
    Unreachable,

    /// <summary>The login was refused.</summary>
    Refused,

    /// <summary>The pooler has reached max_client_conn.</summary>
    Full,

    Failed,
}

/// <param name="Detail">The error, or why no probe was made.</param>
internal sealed record ProbeResult(ProbeOutcome Outcome, string Detail = "")
{
    /// <summary>The code of the server's error; null for none.</summary>
    public string? SqlState { get; init; }

    /// <summary>For <see cref="ProbeOutcome.Unavailable"/>.</summary>
    public string? Remedy { get; init; }

    public bool IsSuccess => Outcome is ProbeOutcome.Queried or ProbeOutcome.Committed;

    public bool IsFailure => Outcome is ProbeOutcome.Unreachable or ProbeOutcome.Refused or ProbeOutcome.Full or ProbeOutcome.Failed;
}
