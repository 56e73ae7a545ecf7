namespace PgCluster;

/// <summary>The options of a planned or forced failover.</summary>
public sealed record FailoverRequest
{
    /// <summary>The node to promote; null for the best candidate.</summary>
    public string? Target { get; init; }

    /// <summary>The site of the new primary; null for the active site.</summary>
    public string? Site { get; init; }

    /// <summary>True to allow a forced failover when the primary is down, and to continue despite checks that allow it.</summary>
    public bool Force { get; init; }

    /// <summary>True to continue even if the target may lack acknowledged commits.</summary>
    public bool AllowDataLoss { get; init; }

    /// <summary>How to treat sessions that would block the pause of a pooler.</summary>
    public BlockerPolicy BlockerPolicy { get; init; }

    /// <summary>
    /// The etcd key of a cluster lock that the caller already holds, as the client of pgsql-cluster-manager does. That caller also pauses
    /// and resumes the poolers. Null to acquire the lock.
    /// </summary>
    public string? HeldLockKey { get; init; }

    /// <summary>The reason to record in the history.</summary>
    public string Why { get; init; } = "";

    /// <summary>The requesting user, as user@host.</summary>
    public string Actor { get; init; } = "";
}

/// <summary>How a failover treats sessions that would block the pause of a pooler.</summary>
public enum BlockerPolicy
{
    /// <summary>Wait for the sessions while other clients are served, up to failover.blocker_timeout.</summary>
    Wait = 0,

    /// <summary>Refuse the failover before any pooler is paused.</summary>
    Abort,

    /// <summary>Terminate the sessions after half of the pause timeout.</summary>
    Terminate,
}
