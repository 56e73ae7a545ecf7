namespace PgCluster;

/// <summary>How a node would rejoin as a standby, and which data it would discard.</summary>
public sealed record RepairPlan
{
    /// <summary>The cluster's name.</summary>
    public required string Cluster { get; init; }

    /// <summary>The node.</summary>
    public required string Name { get; init; }

    /// <summary>The leader that the node would stream from; null when there is none.</summary>
    public string? Upstream { get; init; }

    /// <summary>False when the node already streams from the leader.</summary>
    public bool Needed { get; init; }

    /// <summary>The method: Follow, Rewind or Clone; null when no repair is needed or possible.</summary>
    public RepairMethod? Method { get; init; }

    /// <summary>The reason for the method.</summary>
    public string Why { get; init; } = "";

    /// <summary>
    /// The position at which the node's WAL diverges from the leader's; null when it does not, or the position is unknown.
    /// </summary>
    public string? ForkLsn { get; init; }

    /// <summary>The node's timeline; 0 when unknown.</summary>
    public int Timeline { get; init; }

    /// <summary>The leader's timeline; 0 when unknown.</summary>
    public int UpstreamTimeline { get; init; }

    /// <summary>Bytes of WAL that only this node has and that would be discarded; 0 for none, null when unknown.</summary>
    public long? DiscardedBytes { get; init; }

    /// <summary>The start of the WAL that would be discarded; null when there is none, or it is unknown.</summary>
    public string? DiscardedFrom { get; init; }

    /// <summary>The end of the WAL that would be discarded.</summary>
    public string? DiscardedTo { get; init; }

    /// <summary>The size of a base backup in bytes: the leader's databases without WAL; null when unknown.</summary>
    public long? CopyBytes { get; init; }

    /// <summary>True when the discarded data is kept beside the data directory.</summary>
    public bool KeepCopy { get; init; }

    /// <summary>True when the repair may discard WAL or replaces the data directory.</summary>
    public bool Discards => Method == RepairMethod.Clone || (Method == RepairMethod.Rewind && DiscardedBytes != 0);

    /// <summary>The checks and steps. The plan has steps only when the repair may run.</summary>
    public required OperationPlan Operation { get; init; }

    /// <inheritdoc/>
    public override string ToString() => $"repair of {Name}: {Why}";
}

/// <summary>The method by which a node rejoins as a standby.</summary>
public enum RepairMethod
{
    /// <summary>The cheapest method that works: Follow, otherwise Rewind, otherwise Clone.</summary>
    Auto = 0,

    /// <summary>Only start streaming from the leader. Refused when the node's WAL has diverged.</summary>
    Follow,

    /// <summary>Discard the diverged WAL with pg_rewind. No base backup is taken if that fails.</summary>
    Rewind,

    /// <summary>Replace the data directory with a base backup, regardless of its content.</summary>
    Clone,
}

/// <summary>The options of a repair.</summary>
public sealed record RepairRequest
{
    /// <summary>The node to repair.</summary>
    public required string Node { get; init; }

    /// <summary>The repair method.</summary>
    public RepairMethod Method { get; init; }

    /// <summary>True to keep the discarded data beside the data directory.</summary>
    public bool KeepCopy { get; init; }

    /// <summary>The reason to record in the history.</summary>
    public string Why { get; init; } = "";

    /// <summary>The requesting user, as user@host.</summary>
    public string Actor { get; init; } = "";
}
