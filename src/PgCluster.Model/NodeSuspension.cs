using System.Globalization;

namespace PgCluster;

/// <summary>
/// A node out of service: never promoted, not read from, no commit waits for it. What runs on it goes on, and a primary stays the primary
/// until it is moved.
/// </summary>
public sealed record NodeSuspension
{
    /// <summary>The cluster's name.</summary>
    public required string Cluster { get; init; }

    /// <summary>The node.</summary>
    public required string Name { get; init; }

    /// <summary>user@host of who asked for it.</summary>
    public required string Owner { get; init; }

    /// <summary>Why.</summary>
    public string Why { get; init; } = "";

    /// <summary>Since when, by the owner's clock.</summary>
    public required DateTimeOffset Since { get; init; }

    /// <summary>
    /// Until when, by the owner's clock; etcd ends it by its own, or else an agent a minute later. Null when only a person ends it.
    /// </summary>
    public DateTimeOffset? Until { get; init; }

    /// <summary>True when it has given its role to another node, and is a spare until it is back in service.</summary>
    public bool HandsOver { get; init; }

    /// <summary>After a drain: the client sessions that were left when its time was over. Null when nothing was drained.</summary>
    public IReadOnlyList<ClientSession>? Sessions { get; init => field = Indexable.Of(value); }

    /// <summary>Who, until when and why.</summary>
    public override string ToString() => string.Create(
        CultureInfo.InvariantCulture,
        $"{(HandsOver ? "drained" : "suspended")} by {Owner}{(Until is { } until ? $" until {until.ToUniversalTime():u}" : "")}: "
            + $"{Why}");
}

/// <summary>What was asked when a node is to be taken out of service.</summary>
public sealed record NodeSuspensionRequest
{
    /// <summary>The node.</summary>
    public required string Node { get; init; }

    /// <summary>For how long; null until a person resumes it.</summary>
    public TimeSpan? Length { get; init; }

    /// <summary>Move the primary away from it, and wait until no client session is left on it.</summary>
    public bool Drain { get; init; }

    /// <summary>Give its role to another node, and move the primary away from it: it is a spare until it is back in service.</summary>
    public bool HandsOver { get; init; }

    /// <summary>
    /// How long all of it may take; what has been done is undone then, but for a primary that has moved. Null for as long as its steps may.
    /// </summary>
    public TimeSpan? Limit { get; init; }

    /// <summary>How long to wait for the sessions.</summary>
    public TimeSpan DrainTimeout { get; init; } = TimeSpan.FromMinutes(1);

    /// <summary>Go on although commits will wait for fewer standbys than the policy asks for.</summary>
    public bool Force { get; init; }

    /// <summary>Why; others are told.</summary>
    public string Why { get; init; } = "";

    /// <summary>user@host of who asks.</summary>
    public string Actor { get; init; } = "";

    /// <summary>True when the server stops in any case. A refusal would only turn the planned failover into an automatic one.</summary>
    internal bool ServerStops { get; init; }
}
