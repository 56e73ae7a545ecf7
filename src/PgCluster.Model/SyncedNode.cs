namespace PgCluster;

/// <summary>The node chosen to serve a read.</summary>
public sealed record SyncedNode
{
    /// <summary>The cluster's name.</summary>
    public required string Cluster { get; init; }

    /// <summary>The node's name.</summary>
    public required string Name { get; init; }

    /// <summary>Host name or address of its PostgreSQL.</summary>
    public required string Host { get; init; }

    /// <summary>TCP port of its PostgreSQL.</summary>
    public required int Port { get; init; }

    /// <summary>Primary or standby.</summary>
    public NodeRole Role { get; init; }

    /// <summary>Bytes of WAL it had not replayed when it was looked at; null on a primary, or when unknown.</summary>
    public long? LagBytes { get; init; }

    /// <summary>Seconds that its replay was behind the primary; null on a primary, or when unknown.</summary>
    public double? LagSeconds { get; init; }

    /// <summary>What it had replayed; text form, null on a primary.</summary>
    public string? ReplayLsn { get; init; }

    /// <summary>Why it was chosen.</summary>
    public string Evidence { get; init; } = "";

    /// <summary>Every node with what speaks for or against it.</summary>
    public IReadOnlyList<ReadVerdict> Considered { get; init => field = Indexable.Of(value); } = [];
}

/// <summary>What a read asks of the node that serves it. Every limit given has to hold.</summary>
public sealed record ReadRequest
{
    /// <summary>Bytes of WAL the primary may have written that the node has not replayed; null for no such limit.</summary>
    public long? MaxLagBytes { get; init; }

    /// <summary>How far replay may be behind the primary; null for no such limit.</summary>
    public TimeSpan? MaxLag { get; init; }

    /// <summary>A position the node has to have replayed, to read what was written up to it; null for none.</summary>
    public Lsn? PastLsn { get; init; }

    /// <summary>True for the primary and nothing else.</summary>
    public bool ForcePrimary { get; init; }
}

/// <summary>Whether a node may serve a read, and why not.</summary>
/// <param name="Node">The node's name.</param>
/// <param name="Suitable">True when it may.</param>
/// <param name="Reasons">Each reason against it, or what speaks for it.</param>
public sealed record ReadVerdict(string Node, bool Suitable, IReadOnlyList<string> Reasons)
{
    /// <summary>Each reason against it, or what speaks for it.</summary>
    public IReadOnlyList<string> Reasons { get; init => field = Indexable.Of(value); } = Indexable.Of(Reasons);

    /// <inheritdoc/>
    public override string ToString() => $"{Node}: {string.Join("; ", Reasons)}";
}
