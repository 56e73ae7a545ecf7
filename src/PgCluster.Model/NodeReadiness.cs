namespace PgCluster;

/// <summary>What a node lacks until it is what it is waited for.</summary>
/// <param name="Name">The node's name.</param>
/// <param name="Missing">What it lacks, each in words; empty when it is ready.</param>
public sealed record NodeReadiness(string Name, IReadOnlyList<string> Missing)
{
    /// <summary>What it lacks, each in words; empty when it is ready.</summary>
    public IReadOnlyList<string> Missing { get; init => field = Indexable.Of(value); } = Indexable.Of(Missing);

    /// <summary>True when it lacks nothing.</summary>
    public bool IsReady => Missing.Count == 0;

    /// <inheritdoc/>
    public override string ToString() => IsReady ? $"{Name} is ready" : $"{Name}: {string.Join(", and ", Missing)}";
}

/// <summary>What a node can be waited for.</summary>
public enum NodeCondition
{
    /// <summary>
    /// It is in its role, in service, and the observers agree that it is well: whatever the cluster asks of it, it can do.
    /// </summary>
    Ready = 0,

    /// <summary>
    /// Its agent answers and its PostgreSQL runs in the role that the cluster gives it, a standby streaming from the primary on its
    /// timeline; also while it is out of service.
    /// </summary>
    InRole,
}
