namespace PgCluster;

/// <summary>
/// The changes that give the nodes the requested replication roles. A replacement gets a role before another node leaves it.
/// </summary>
public sealed record RolePlan
{
    /// <summary>The current primary.</summary>
    public required string Primary { get; init; }

    /// <summary>The node that is drained; null when the plan balances the cluster.</summary>
    public string? HandsOver { get; init; }

    /// <summary>The requested numbers and options.</summary>
    public required RoleRequest Request { get; init; }

    /// <summary>The changes in order.</summary>
    public required IReadOnlyList<RoleChange> Changes { get; init => field = ValueList.Of(value); }

    /// <summary>Every member, with the reason for its role.</summary>
    public required IReadOnlyList<RoleVerdict> Members { get; init => field = ValueList.Of(value); }

    /// <summary>False when more changes are needed than the request's MaxSteps allows.</summary>
    public bool IsComplete { get; init; } = true;

    /// <summary>Warnings about roles that cannot be filled, and about synchronous candidates that are offline or removed.</summary>
    public IReadOnlyList<string> Warnings { get; init => field = ValueList.Of(value); } = ValueList.Empty<string>();

    /// <inheritdoc/>
    public override string ToString() => $"role plan with primary {Primary}";
}

/// <summary>One step of a role plan. The next step begins only after this one has taken effect.</summary>
public sealed record RoleChange
{
    /// <summary>The step's number, starting at 1.</summary>
    public int Step { get; init; }

    /// <summary>The kind of change.</summary>
    public RoleChangeKind Kind { get; init; }

    /// <summary>The node that changes.</summary>
    public required string Node { get; init; }

    /// <summary>The replication role before the change.</summary>
    public MemberRole From { get; init; }

    /// <summary>The replication role after the change.</summary>
    public MemberRole To { get; init; }

    /// <summary>The reason for the change.</summary>
    public required string Why { get; init; }

    /// <summary>True when the change reduces the synchronous candidates below the requested number.</summary>
    public bool Degrades { get; init; }

    /// <summary>The alternative nodes, best first. They are tried in this order when the node cannot take the role.</summary>
    public IReadOnlyList<string> Otherwise { get; init => field = ValueList.Of(value); } = ValueList.Empty<string>();

    /// <inheritdoc/>
    public override string ToString() => Kind == RoleChangeKind.MovePrimary ? $"{Node}: becomes the primary" : $"{Node}: {From} -> {To}";
}

/// <summary>The kinds of step in a role plan.</summary>
public enum RoleChangeKind
{
    /// <summary>Assigns another replication role to a node.</summary>
    Assign = 0,

    /// <summary>Promotes a node by a planned failover.</summary>
    MovePrimary,
}

/// <summary>The replication role that a plan gives to one node, with the reason.</summary>
public sealed record RoleVerdict
{
    /// <summary>The member.</summary>
    public required string Node { get; init; }

    /// <summary>True for the primary after the plan.</summary>
    public bool IsPrimary { get; init; }

    /// <summary>The replication role before the plan.</summary>
    public MemberRole Before { get; init; }

    /// <summary>The replication role after the plan.</summary>
    public MemberRole After { get; init; }

    /// <summary>True when the node is healthy.</summary>
    public bool IsOnline { get; init; }

    /// <summary>Rack or zone.</summary>
    public string FailureDomain { get; init; } = "";

    /// <summary>The preference among equal candidates.</summary>
    public int Weight { get; init; }

    /// <summary>The reason why the node gets this role and not a higher one.</summary>
    public required string Why { get; init; }

    /// <inheritdoc/>
    public override string ToString() => $"{Node}: {After}";
}
