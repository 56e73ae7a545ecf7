namespace PgCluster;

/// <summary>One event of <c>Watch-PgCluster</c>.</summary>
public sealed record ClusterEvent
{
    /// <summary>The cluster's name.</summary>
    public required string Cluster { get; init; }

    /// <summary>What happened.</summary>
    public required ClusterEventKind Kind { get; init; }

    /// <summary>The node it is about; null when it is about no single one.</summary>
    public string? Node { get; init; }

    /// <summary>The pooler it is about; null when it is about none.</summary>
    public string? Pooler { get; init; }

    /// <summary>Id of the operation; null when it belongs to none.</summary>
    public string? Operation { get; init; }

    /// <summary>The <see cref="OperationReport.Kind"/> of an operation that ended; null for everything else.</summary>
    public string? OperationKind { get; init; }

    /// <summary>The nodes that it is about. The history stores them as one text; an upgrade names daemons there, not nodes.</summary>
    internal string[] Nodes =>
        Node is null || OperationKind == OperationKinds.Upgrade ? [] : Node.Split(',', StringSplitOptions.TrimEntries);

    /// <summary>The primary before an operation or an unplanned failover; null when there was none, and for other events.</summary>
    public string? OldPrimary { get; init; }

    /// <summary>The fault or unsafe state that it reports, such as UnplannedFailover or CommitsBlocked; null for other events.</summary>
    public string? Condition { get; init; }

    /// <summary>False when a lasting <see cref="Condition"/> begins, true when it ends; null for everything else.</summary>
    public bool? Resolved { get; init; }

    /// <summary>How an operation ended; null for everything else.</summary>
    public OperationOutcome? Outcome { get; init; }

    /// <summary>What the observers agree on now; null for everything but <see cref="ClusterEventKind.HealthChanged"/>.</summary>
    public HealthState? Health { get; init; }

    /// <summary>Who did it: user@host, or an agent; null when unknown.</summary>
    public string? Actor { get; init; }

    /// <summary>The cause, as whoever did it said it; empty when unknown.</summary>
    public string Why { get; init; } = "";

    /// <summary>
    /// Seconds: of an operation, a suspension or a pause how long it took, of a leader that is gone how long it led, of a new leader how
    /// long nobody led. Null when this watch did not see the beginning.
    /// </summary>
    public double? DurationSeconds { get; init; }

    /// <summary>What happened, in words.</summary>
    public string Evidence { get; init; } = "";

    /// <summary>etcd's revision of the event: orders all of them. Of a change of health, that of the last thing seen before it.</summary>
    public long Revision { get; init; }

    /// <summary>When this watch saw it.</summary>
    public DateTimeOffset ObservedAt { get; init; }
}

/// <summary>What happened to a cluster.</summary>
public enum ClusterEventKind
{
    /// <summary>How it stood when the watch began.</summary>
    Current = 0,

    /// <summary>A node holds the leadership: it may run as the primary.</summary>
    LeaderTaken,

    /// <summary>The leader has stopped its server for an operation, whose target may take over.</summary>
    LeaderYields,

    /// <summary>The leader gave the leadership back, and said why.</summary>
    LeaderGivenBack,

    /// <summary>The leader's lease ended without a word: its agent or host is gone, or cut off.</summary>
    LeaderLost,

    /// <summary>The primary's address was published, or changed.</summary>
    PrimaryPublished,

    /// <summary>No primary is published any more.</summary>
    PrimaryRemoved,

    /// <summary>An operation that moves the primary was announced.</summary>
    OperationBegan,

    /// <summary>It was decided: for its target, or for the old primary.</summary>
    OperationDecided,

    /// <summary>An operation is in the history: how it ended, who asked for it and why.</summary>
    OperationEnded,

    /// <summary>Automatic failover was suspended, or the suspension was changed.</summary>
    SuspensionBegan,

    /// <summary>The suspension is over.</summary>
    SuspensionEnded,

    /// <summary>The observers agree on something else about a node than before.</summary>
    HealthChanged,

    /// <summary>The clients of a pooler wait: it was paused.</summary>
    PoolerPaused,

    /// <summary>The clients of a pooler are served again.</summary>
    PoolerResumed,

    /// <summary>Events were missed: etcd had compacted them away. What differs now follows.</summary>
    Gap,
}
