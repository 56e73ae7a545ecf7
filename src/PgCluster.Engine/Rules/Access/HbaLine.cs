using System.Net;

namespace PgCluster.Engine.Rules;

/// <summary>A line of pg_hba.conf for connections over TCP.</summary>
/// <param name="Type">host, hostssl and the like.</param>
/// <param name="Address">A network with the length of its prefix, a host's name, or a keyword.</param>
internal sealed record HbaLine(string Type, IReadOnlyList<string> Databases, IReadOnlyList<string> Users, string Address, bool Rejects)
{
    /// <summary>True for the method trust without a client certificate.</summary>
    public bool Trusts { get; init; }

    public IPNetwork? Network => IPNetwork.TryParse(Address, out var network) ? network : null;

    /// <summary>The one host that it names; null for networks, keywords and the ends of names.</summary>
    public string? HostName => Network is not null || Address is "all" or "samehost" or "samenet" or ['.', ..] ? null : Address;
}
