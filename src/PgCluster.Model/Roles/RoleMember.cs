namespace PgCluster;

/// <summary>A node's input to the planning of replication roles.</summary>
public sealed record RoleMember
{
    /// <summary>The node's name.</summary>
    public required string Name { get; init; }

    /// <summary>The current replication role. The primary is always a Voter.</summary>
    public MemberRole Role { get; init; }

    /// <summary>True for the primary.</summary>
    public bool IsPrimary { get; init; }

    /// <summary>Rack or zone; nodes of one domain may fail together. A node without one counts as its own domain.</summary>
    public string FailureDomain { get; init => field = value?.Trim() ?? ""; } = "";

    /// <summary>The preference among equal candidates. A higher weight is preferred.</summary>
    public int Weight { get; init; }

    /// <summary>True when the observers have considered the node healthy for long enough.</summary>
    public bool IsOnline { get; init; } = true;

    /// <summary>
    /// True when the node must never be promoted. It cannot be a Voter, because a commit that only it has could not be saved.
    /// </summary>
    public bool NoFailover { get; init; }

    /// <summary>True when the member must never be a synchronous candidate, because it has no_sync or replicate_from.</summary>
    public bool NoSync { get; init; }

    /// <summary>
    /// The user, end time and reason when the node is out of service; otherwise null. Such a node is not a synchronous candidate, and its
    /// other roles do not change.
    /// </summary>
    public string? Suspended { get; init; }

    /// <summary>True when the node is being drained, and must become a Spare.</summary>
    public bool HandsOver { get; init; }

    /// <inheritdoc/>
    public override string ToString() => $"{Name}: {Role}";
}

/// <summary>The replication role of a node.</summary>
public enum MemberRole
{
    /// <summary>A node beyond the requested numbers of Voter and StandBy nodes. Its server still streams from the primary.</summary>
    Spare = 0,

    /// <summary>An asynchronous standby.</summary>
    StandBy,

    /// <summary>A synchronous candidate: the primary, or a standby that may be listed in synchronous_standby_names.</summary>
    Voter,
}
