namespace PgCluster;

/// <summary>The kinds of event of <c>Watch-PgPrimary</c>.</summary>
public enum PrimaryChangeKind
{
    /// <summary>The value when the watch began.</summary>
    Current = 0,

    /// <summary>A new address was published.</summary>
    Changed,

    /// <summary>The key was deleted: no primary is published.</summary>
    Removed,

    /// <summary>Events were missed, because etcd had compacted them or was unavailable. The next event has the current value.</summary>
    Gap,

    /// <summary>Direct SQL probes show that two or more servers accept writes at the same time.</summary>
    SplitBrain,

    /// <summary>At most one of those servers still accepts writes.</summary>
    SplitBrainEnded,
}

/// <summary>One event of <c>Watch-PgPrimary</c>.</summary>
public sealed record PrimaryChange
{
    /// <summary>The cluster's name.</summary>
    public required string Cluster { get; init; }

    /// <summary>The kind of event.</summary>
    public required PrimaryChangeKind Kind { get; init; }

    /// <summary>The node that has the published address; null when there is none, or it is unknown.</summary>
    public string? Primary { get; init; }

    /// <summary>The published host; null when there is none.</summary>
    public string? Host { get; init; }

    /// <summary>The published port; 0 when there is none.</summary>
    public int Port { get; init; }

    /// <summary>The previous primary that this watch saw; null when unknown.</summary>
    public string? Previous { get; init; }

    /// <summary>The servers that accept writes in a split brain, or that did when it ends. Empty for other events.</summary>
    public IReadOnlyList<WritingNode> Writers { get; init => field = ValueList.Of(value); } = ValueList.Empty<WritingNode>();

    /// <summary>
    /// The holder of the leader lease when a split brain begins or ends; null when there is none, or etcd does not respond.
    /// </summary>
    public string? Leader { get; init; }

    /// <summary>A description of the split brain or its end; empty for other events.</summary>
    public string Evidence { get; init; } = "";

    /// <summary>
    /// The etcd revision, which orders all events. A split brain is not recorded in etcd, so it has the revision of the previous event.
    /// </summary>
    public long Revision { get; init; }

    /// <summary>When this watch received the event.</summary>
    public DateTimeOffset ObservedAt { get; init; }

    /// <inheritdoc/>
    public override string ToString() => $"{Cluster}: {Kind}, primary {Primary ?? "none"}";
}

/// <summary>A server that a direct SQL probe found writable.</summary>
/// <param name="Name">The node's name.</param>
/// <param name="Timeline">The server's timeline.</param>
/// <param name="Lsn">The server's write position.</param>
public sealed record WritingNode(string Name, int Timeline, string Lsn)
{
    /// <inheritdoc/>
    public override string ToString() => $"{Name} on timeline {Timeline} at {Lsn}";
}
