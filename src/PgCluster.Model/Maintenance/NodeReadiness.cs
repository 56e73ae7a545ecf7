namespace PgCluster;

/// <summary>The conditions that a node has not met yet.</summary>
/// <param name="Name">The node's name.</param>
/// <param name="Missing">A description of each unmet condition; empty when the node is ready.</param>
public sealed record NodeReadiness(string Name, IReadOnlyList<string> Missing)
{
    /// <summary>A description of each unmet condition; empty when the node is ready.</summary>
    public IReadOnlyList<string> Missing { get; init => field = ValueList.Of(value); } = ValueList.Of(Missing);

    /// <summary>True when every condition is met.</summary>
    public bool IsReady => Missing.Count == 0;

    /// <inheritdoc/>
    public override string ToString() => IsReady ? $"{Name} is ready" : $"{Name}: {string.Join(", and ", Missing)}";
}

/// <summary>The node state to wait for.</summary>
public enum NodeCondition
{
    /// <summary>The node meets <see cref="InRole"/>, is in service, and is healthy according to the observers.</summary>
    Ready = 0,

    /// <summary>
    /// The agent responds, and PostgreSQL runs as the primary or as a standby that streams on the primary's timeline. The node may be out
    /// of service.
    /// </summary>
    InRole,
}
