namespace PgCluster.Engine.Cluster;

/// <summary>What a restarted agent needs to keep the primary running while etcd is unavailable.</summary>
internal sealed record LeadershipNote
{
    /// <summary>The only leader that gets this node's promise; null if it has seen none, or has voted since.</summary>
    public string? SeenLeader { get; init; }

    public string? SeenTerm { get; init; }

    /// <summary>This node's grant of the standby lease; null if it has none, or has revoked it.</summary>
    public string? Grant { get; init; }

    /// <summary>This node's latest term. It has ended unless the software watchdog is armed.</summary>
    public LeaderRecord? Term { get; init; }

    /// <summary>The nodes whose promises that term needs.</summary>
    public IReadOnlyList<string>? Others { get; init; }

    /// <summary>The standby lease of that term that may be in etcd.</summary>
    public StandbyLeaseRecord? StandbyLease { get; init; }

    public TimeSpan StandbyLeaseLength { get; init; }
}
