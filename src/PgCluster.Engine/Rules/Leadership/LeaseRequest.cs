using PgCluster.Engine.State;

namespace PgCluster.Engine.Rules;

/// <summary>The grounds on which a node requests the leader lease.</summary>
internal enum LeaseClaim
{
    /// <summary>Its server is or was the primary, or the leader key already names it.</summary>
    Resumption = 0,

    /// <summary>Its standby has won an election.</summary>
    Election,

    /// <summary>Its standby is the target of a planned failover, for which the leader has stopped.</summary>
    Transfer,

    /// <summary>Its standby is the target of a forced failover, and the nodes have voted.</summary>
    Force,
}

/// <summary>The inputs of <see cref="LeaseAdmission"/>.</summary>
/// <param name="State">The etcd state. It must have been read before any vote was requested.</param>
internal sealed record LeaseRequest(string Node, LeaseClaim Claim, PostgresStatus Server, ClusterState State)
{
    /// <summary>The failover that the request belongs to, and the condition that it holds the cluster lock; null for none.</summary>
    public (string Id, StoreCondition HoldsLock)? Operation { get; init; }

    /// <summary>Why the software watchdog could not fence this server; null if it can, or need not.</summary>
    public string? WatchdogFault { get; init; }

    /// <summary><see cref="NodeReport.CannotLead"/> of this node's vote in a forced failover.</summary>
    public string? CannotLead { get; init; }

    /// <summary>True while the agent is still stopping the server after the loss of its lease.</summary>
    public bool IsSteppingDown { get; init; }

    /// <summary>True if the leader has sent no heartbeat for its whole lease.</summary>
    public bool LeaderIsSilent { get; init; }

    /// <summary>True if etcd has deleted the leader key since <see cref="State"/> was read.</summary>
    public bool LeaderKeyHasExpired { get; init; }

    /// <summary>True while this node has promised the last leader not to replace it.</summary>
    public bool IsPromised { get; init; }

    /// <inheritdoc cref="CommitQuorum.RecordsAreOutdated"/>
    public bool RecordsAreOutdated { get; init; }

    /// <summary>A node's evidence that the last leader's server is still running; null if there is none.</summary>
    public string? LastLeaderSighting { get; init; }

    /// <summary>
    /// The objection of <see cref="PrimaryStartRule"/>, <see cref="ElectionRule"/> or <see cref="CommitQuorum"/> to the server's WAL.
    /// </summary>
    public required string? MissingWal { get; init; }
}
