namespace PgCluster;

/// <summary>The node chosen to serve a read.</summary>
public sealed record SyncedNode
{
    /// <summary>The cluster's name.</summary>
    public required string Cluster { get; init; }

    /// <summary>The node's name.</summary>
    public required string Name { get; init; }

    /// <summary>The server's host name or address.</summary>
    public required string Host { get; init; }

    /// <summary>The server's TCP port.</summary>
    public required int Port { get; init; }

    /// <summary>Primary or standby.</summary>
    public NodeRole Role { get; init; }

    /// <summary>The replay lag in bytes at the time of the probe; null on a primary, or when unknown.</summary>
    public long? LagBytes { get; init; }

    /// <summary>The replay lag in seconds; null on a primary, or when unknown.</summary>
    public double? LagSeconds { get; init; }

    /// <summary>The replay position; null on a primary.</summary>
    public string? ReplayLsn { get; init; }

    /// <summary>The reason why the node was chosen.</summary>
    public string Evidence { get; init; } = "";

    /// <summary>Every node, with the reasons why it is or is not suitable.</summary>
    public IReadOnlyList<ReadVerdict> Considered { get; init => field = ValueList.Of(value); } = ValueList.Empty<ReadVerdict>();

    /// <summary>CLUSTER/NAME, which the cmdlets accept as a name.</summary>
    public override string ToString() => $"{Cluster}/{Name}";
}

/// <summary>The requirements for the node that serves a read. The node must meet all limits that are set.</summary>
public sealed record ReadRequest
{
    /// <summary>The maximum replay lag in bytes; null for no limit.</summary>
    public long? MaxLagBytes { get; init; }

    /// <summary>The maximum replay lag in time; null for no limit.</summary>
    public TimeSpan? MaxLag { get; init; }

    /// <summary>A position that the node must have replayed, so that earlier writes are visible; null for none.</summary>
    public Lsn? PastLsn { get; init; }

    /// <summary>True to accept only the primary.</summary>
    public bool ForcePrimary { get; init; }
}

/// <summary>Whether a node may serve a read, with the reasons.</summary>
/// <param name="Node">The node's name.</param>
/// <param name="Suitable">True when the node may serve the read.</param>
/// <param name="Reasons">The reasons why the node is unsuitable, or its lag when it is suitable.</param>
public sealed record ReadVerdict(string Node, bool Suitable, IReadOnlyList<string> Reasons)
{
    /// <summary>The reasons why the node is unsuitable, or its lag when it is suitable.</summary>
    public IReadOnlyList<string> Reasons { get; init => field = ValueList.Of(value); } = ValueList.Of(Reasons);

    /// <inheritdoc/>
    public override string ToString() => $"{Node}: {string.Join("; ", Reasons)}";
}
