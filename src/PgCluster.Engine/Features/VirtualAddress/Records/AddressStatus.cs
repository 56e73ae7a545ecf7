namespace PgCluster.Engine.Features.VirtualAddress;

/// <summary>Whether a node has the virtual address, and how well it could serve its clients.</summary>
internal sealed record AddressStatus(string Node)
{
    /// <summary>The address in its configuration; null for an agent of version 0.4.0.</summary>
    public string? Address { get; init; }

    public bool Holds { get; init; }

    public bool IsPrimary { get; init; }

    /// <summary>True if its address follows the primary; otherwise null.</summary>
    public bool? FollowsPrimary { get; init; }

    /// <summary>Its timeline while it claims such an address as the leader; otherwise null.</summary>
    public int? LeaderTimeline { get; init; }

    public bool IsDrained { get; init; }

    /// <summary>True if its pooler points to a node that it cannot reach, or that is not the primary.</summary>
    public bool LacksPrimary { get; init; }

    /// <summary>
    /// False if the latest probe through its pooler has failed. True if one has just committed, which a node shows only while the holder's
    /// probes fail. Null otherwise, and without the probe's role.
    /// </summary>
    public bool? Commits { get; init; }

    /// <summary>The needless move after which a silent holder is replaced only after leader.ttl; null for none.</summary>
    public string? FalseAlarm { get; init; }

    /// <summary>Why it cannot serve any client; null if it can.</summary>
    public string? Fault { get; init; }
}

/// <summary>Both the request and the response between two agents.</summary>
/// <param name="Record">The latest appointment that the sender knows; null for none.</param>
/// <param name="HearsHolder">True if the sender has recently heard from the holder, or is an active holder.</param>
/// <param name="Clients">The clients of a present or former holder, as host:port; null if there is no news.</param>
internal sealed record AddressMessage(AddressStatus Sender, AddressRecord? Record, bool HearsHolder, string[]? Clients) : IJsonRecord
{
    /// <summary>In a response: the nodes that have recently called the sender. The holder may not reach them itself.</summary>
    public AddressStatus[]? Callers { get; init; }
}
