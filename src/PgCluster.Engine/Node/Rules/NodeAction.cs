namespace PgCluster.Engine.Node;

/// <summary>The action that an agent takes on its server.</summary>
internal enum NodeAction
{
    None = 0,

    /// <summary>Start the server as a standby.</summary>
    Start,

    /// <summary>Acquire the leader lease for a server that already runs as a primary.</summary>
    Lead,

    /// <summary>Acquire the leader lease, then start the former primary again.</summary>
    LeadAgain,

    /// <summary>The leader's server is down: release the lease, or restart the server in place.</summary>
    Recover,

    /// <summary>Release the leader lease and leave the server down, because an operator stopped it.</summary>
    ReleaseLeadership,

    /// <summary>Continue an unfinished automatic failover whose election this node has won.</summary>
    FinishPromotion,

    /// <summary>There is no leader: hold an election.</summary>
    Elect,

    /// <summary>Record the recommended action in the history, and change nothing.</summary>
    Advise,

    /// <summary>Publish this node as the primary.</summary>
    Publish,

    /// <summary>Configure the standby to stream from the leader.</summary>
    Follow,

    /// <summary>Rejoin the server as a standby of the leader, with a rewind or a base backup if necessary.</summary>
    Rejoin,

    /// <summary>Stop the server, because another node is the leader.</summary>
    Fence,

    /// <summary>Stop the server and release the lease, because it serves no clients and a standby can replace it.</summary>
    StepAside,

    /// <summary>Abandon an undecided operation whose client has lost the cluster lock.</summary>
    Abandon,

    /// <summary>Resolve the operation that stopped the server, then decide again.</summary>
    Settle,

    /// <summary>Do not touch the server, because its data directory belongs to another cluster.</summary>
    LeaveAlone,

    /// <summary>Stop the server, because it runs as a primary with less WAL than it had before.</summary>
    FenceOutdated,

    /// <summary>Stop a demoted primary that runs in recovery.</summary>
    StopDeposed,

    /// <summary>Stop a standby that runs without its files. It would acknowledge commits that no election could recover.</summary>
    StopDamaged,

    /// <summary>Start a server to which an operator has given recovery.signal, under the leader lease.</summary>
    StartRecovery,

    /// <summary>Do not touch the server until the cluster is initialized.</summary>
    Wait,

    /// <summary>Cancel the running job, because it is obsolete.</summary>
    CancelJob,

    /// <summary>Stop the server and release the lease, because the cluster has replaced its data.</summary>
    StopReplaced,

    /// <summary>Give up the leader lease and remove the agent's slots and settings, because the cluster is being released.</summary>
    Release,

    /// <summary>Let a duty run its own step on the stopped server's files.</summary>
    ChangeFiles,

    /// <summary>Let a duty run its own step in etcd, also while the server starts.</summary>
    ChangeRecords,
}

/// <summary>An agent's immediate reaction when the leader key names a new leader.</summary>
internal enum LeaderReaction
{
    /// <summary>Nothing before its next regular round.</summary>
    None = 0,

    /// <summary>Run a round at once.</summary>
    Round,

    /// <summary>
    /// Replicate from the leader at once. A round takes longer than the promotion, and commits may wait for this standby.
    /// </summary>
    Follow,
}
