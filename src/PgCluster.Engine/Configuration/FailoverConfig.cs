namespace PgCluster.Engine.Configuration;

/// <summary>The timeouts and limits of a failover. <see cref="TimeoutRules"/> has the constraints between them.</summary>
internal sealed record FailoverConfig
{
    /// <summary>The agents' response to the loss of the primary.</summary>
    public FailoverMode Mode { get; init; } = FailoverMode.Automatic;

    /// <summary>The response to a crash of the primary while its agent is running.</summary>
    public CrashPolicy PrimaryCrash { get; init; } = CrashPolicy.Automatic;

    /// <summary>How long a primary may be in crash recovery before a standby replaces it, if one can.</summary>
    public TimeSpan RestartTimeout { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>Timeout of a status request to one agent.</summary>
    public TimeSpan HealthCheckTimeout { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>Timeout for acquiring or releasing the cluster lock.</summary>
    public TimeSpan LockTimeout { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>How long the lock outlives a holder that died.</summary>
    public TimeSpan LockTtl { get; init; } = TimeSpan.FromSeconds(60);

    /// <summary>How long one pooler may take to pause; new queries wait meanwhile.</summary>
    public TimeSpan PauseTimeout { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>The length of one attempt of a planned pause, if that is shorter than <see cref="PauseTimeout"/>.</summary>
    public TimeSpan PauseAttempt { get; init; } = TimeSpan.FromMilliseconds(500);

    /// <summary>How long a planned pause waits for the sessions that block it, while other clients are served.</summary>
    public TimeSpan BlockerTimeout { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>The time after which a pooler resumes automatically, counted from the receipt of the pause.</summary>
    public TimeSpan PauseExpiry { get; init; } = TimeSpan.FromSeconds(25);

    /// <summary>Timeout for pointing all poolers to a new primary, and for resuming them after a restart.</summary>
    public TimeSpan ResumeTimeout { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>Timeout from the stop of the old primary until the new one is published.</summary>
    public TimeSpan MigrateTimeout { get; init; } = TimeSpan.FromSeconds(15);

    /// <summary>Timeout of each undo step.</summary>
    public TimeSpan UndoTimeout { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>Timeout for the other nodes to replicate from the new primary.</summary>
    public TimeSpan FollowTimeout { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>Bytes of WAL a target may lag behind before a planned failover refuses.</summary>
    public long MaxLag { get; init; } = 16L << 20;

    /// <summary>
    /// Bytes of WAL that an automatic failover may lose where replication is asynchronous; null for <see cref="MaxLag"/>.
    /// </summary>
    public long? MaxDataLoss { get; init; }

    /// <summary>The bound in force. Configurations from before <see cref="MaxDataLoss"/> set it with <see cref="MaxLag"/>.</summary>
    internal long DataLossLimit => MaxDataLoss ?? MaxLag;

    /// <summary>Age from which an open transaction counts as a blocker of a pause.</summary>
    public TimeSpan BlockerAge { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>WAL segments that may wait for the archiver before a planned failover refuses.</summary>
    public int MaxArchiveBacklog { get; init; } = 16;
}

/// <summary>The agents' response to the loss of the primary.</summary>
internal enum FailoverMode
{
    /// <summary>The agents promote a standby.</summary>
    Automatic = 0,

    /// <summary>The agents only record their decision in the history. An operator must fail over.</summary>
    Advice,

    /// <summary>An operator must fail over.</summary>
    Manual,
}

/// <summary>The response to a crash of the primary while its agent is running.</summary>
internal enum CrashPolicy
{
    /// <summary>Fail over if a synchronous standby has every acknowledged commit. Otherwise restart in place.</summary>
    Automatic = 0,

    /// <summary>Fail over.</summary>
    Failover,

    /// <summary>Restart in place, and fail over if that does not succeed in time.</summary>
    Restart,
}
