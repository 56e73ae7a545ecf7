namespace PgCluster;

/// <summary>
/// The changes that bring a cluster's members into the roles asked for, in an order in which nobody leaves a role before another has taken
/// it.
/// </summary>
public sealed record RolePlan
{
    /// <summary>The primary now.</summary>
    public required string Primary { get; init; }

    /// <summary>The node that hands its roles over; null when the plan is to balance the cluster.</summary>
    public string? HandsOver { get; init; }

    /// <summary>What was asked for.</summary>
    public required RoleRequest Request { get; init; }

    /// <summary>The changes in order.</summary>
    public required IReadOnlyList<RoleChange> Changes { get; init => field = Indexable.Of(value); }

    /// <summary>Every member, with the reason for its role.</summary>
    public required IReadOnlyList<RoleVerdict> Members { get; init => field = Indexable.Of(value); }

    /// <summary>False when more changes are needed than a plan may have.</summary>
    public bool IsComplete { get; init; } = true;

    /// <summary>What a person should know: places that nobody can take, voters that are missed or dropped.</summary>
    public IReadOnlyList<string> Warnings { get; init => field = Indexable.Of(value); } = [];
}

/// <summary>One step of a role plan. A later one is not begun before this one has taken effect.</summary>
public sealed record RoleChange
{
    /// <summary>Its number, from 1.</summary>
    public int Step { get; init; }

    /// <summary>What it does.</summary>
    public RoleChangeKind Kind { get; init; }

    /// <summary>The member it is done to.</summary>
    public required string Node { get; init; }

    /// <summary>Its role before.</summary>
    public MemberRole From { get; init; }

    /// <summary>Its role after.</summary>
    public MemberRole To { get; init; }

    /// <summary>Why, in words.</summary>
    public required string Why { get; init; }

    /// <summary>True when the cluster has fewer voters afterwards than it had and is to have: commits are on fewer nodes.</summary>
    public bool Degrades { get; init; }

    /// <summary>Who else would do, the best first: tried in this order when the node cannot take the role.</summary>
    public IReadOnlyList<string> Otherwise { get; init => field = Indexable.Of(value); } = [];
}

/// <summary>What one step of a role plan does.</summary>
public enum RoleChangeKind
{
    /// <summary>Gives a member another role.</summary>
    Assign = 0,

    /// <summary>Moves the primary to a member, by a planned failover.</summary>
    MovePrimary,
}

/// <summary>What a role plan makes of one member, and why nothing else.</summary>
public sealed record RoleVerdict
{
    /// <summary>The member.</summary>
    public required string Node { get; init; }

    /// <summary>True for the primary after the plan.</summary>
    public bool IsPrimary { get; init; }

    /// <summary>Its role before.</summary>
    public MemberRole Before { get; init; }

    /// <summary>Its role after.</summary>
    public MemberRole After { get; init; }

    /// <summary>Whether it is well.</summary>
    public bool IsOnline { get; init; }

    /// <summary>Rack, zone or site.</summary>
    public string FailureDomain { get; init; } = "";

    /// <summary>Preference among equals.</summary>
    public int Weight { get; init; }

    /// <summary>Why it has this role after, and no better one.</summary>
    public required string Why { get; init; }
}
