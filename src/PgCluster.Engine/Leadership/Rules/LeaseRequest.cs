namespace PgCluster.Engine.Leadership;

/// <summary>The grounds on which a node requests the leader lease.</summary>
internal enum LeaseClaim
{
    /// <summary>Its server is or was the primary.</summary>
    Resumption = 0,

    /// <summary>Its standby has won an election.</summary>
    Election,

    /// <summary>Its standby is the target of a planned failover, for which the leader has stopped.</summary>
    Transfer,

    /// <summary>Its standby is the target of a forced failover.</summary>
    Force,

    /// <summary>It has acquired the lease for its standby before, and the promotion is unfinished.</summary>
    Completion,
}

/// <summary>A request to <see cref="LeaseAdmission"/>. No omitted property can cause an admission.</summary>
/// <param name="State">The etcd state. It must have been read before the <see cref="Findings"/> were collected.</param>
internal sealed record LeaseRequest(string Node, LeaseClaim Claim, PostgresStatus Server, ClusterState State)
{
    /// <summary>The failover that the request belongs to, and the condition that it holds the cluster lock; null for none.</summary>
    public (string Id, StoreCondition HoldsLock)? Operation { get; init; }

    /// <summary>True if etcd has deleted the leader key since <see cref="State"/> was read.</summary>
    public bool LeaderKeyHasExpired { get; init; }

    /// <summary>Null until the other nodes have been asked.</summary>
    public PeerFindings? Findings { get; init; }
}

/// <summary>The result of the votes, or of a comparison with the other nodes' reports. Each property is null for no objection.</summary>
/// <param name="MissingWal">
/// From <see cref="PrimaryStartRule"/>, <see cref="ElectionRule"/> or <see cref="Engine.Replication.CommitQuorum"/>.
/// </param>
/// <param name="CannotLead"><see cref="NodeReport.CannotLead"/> of this node's own vote.</param>
/// <param name="LastLeaderSighting">A node's evidence that the last leader's server is still running.</param>
internal sealed record PeerFindings(string? MissingWal, string? CannotLead, string? LastLeaderSighting);

/// <summary>What the requesting agent knows beyond etcd.</summary>
internal sealed record AgentFacts
{
    /// <summary>Why the software watchdog could not fence this server; null if it can, or need not.</summary>
    public required string? WatchdogFault { get; init; }

    /// <summary>True while the agent is still stopping the server after the loss of its lease.</summary>
    public required bool IsSteppingDown { get; init; }

    /// <summary>The leader's heartbeat if no other has followed it for a whole lease; otherwise null.</summary>
    public required StoreEntry? ExpiredHeartbeat { get; init; }

    /// <summary>True while this node has promised the last leader not to replace it.</summary>
    public required bool IsPromised { get; init; }

    /// <inheritdoc cref="Engine.Replication.CommitQuorum.RecordsAreOutdated"/>
    public required bool RecordsAreOutdated { get; init; }

    public required string Site { get; init; }

    /// <summary>True if the last leader is at the other site.</summary>
    public required bool IsRemote { get; init; }

    /// <summary>The site that may have built a new etcd while this one was down, and has not denied that; null for none.</summary>
    public required string? SilentSite { get; init; }

    /// <summary>True once the other site has reported a newer etcd than this agent's.</summary>
    public required bool IsStoreReplaced { get; init; }

    /// <summary>Why a primary with replaced data may still be running; null if none is.</summary>
    public required string? ReplacedPrimary { get; init; }
}
