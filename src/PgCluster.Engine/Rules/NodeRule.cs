using PgCluster.Engine.Configuration;
using PgCluster.Engine.State;

namespace PgCluster.Engine.Rules;

/// <summary>The action that an agent takes on its server.</summary>
internal enum NodeAction
{
    /// <summary>No action.</summary>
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

    /// <summary>Start a server that an operator has restored, under the leader lease.</summary>
    StartRestore,

    /// <summary>Do not touch the server until the cluster is initialized.</summary>
    Wait,

    /// <summary>Cancel the running job, because it is obsolete.</summary>
    CancelJob,

    /// <summary>Stop the server and release the lease, because the cluster was restored from a backup.</summary>
    StopReplaced,

    /// <summary>Replace the data directory with the restored copy.</summary>
    InstallRestore,

    /// <summary>Give up the leader lease and remove the agent's slots and settings, because the cluster is being released.</summary>
    Release,

    /// <summary>Remove the hold of a major upgrade whose client has lost the cluster lock.</summary>
    EndUpgradeHold,

    /// <summary>Stop the server and release the lease, because the cluster has another major version.</summary>
    StopOtherVersion,

    /// <summary>Replace the data directory with that of the new version.</summary>
    InstallUpgrade,

    /// <summary>Record on the disk that this node is the rollback node.</summary>
    KeepOldVersion,

    /// <summary>Make the old version's data directory usable again, unless the new version has run.</summary>
    UndoUpgrade,

    /// <summary>Return the cluster to the old version, because the new primary could not be started.</summary>
    RollBackUpgrade,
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

/// <summary>The inputs of an agent's decision.</summary>
/// <param name="Self">The agent's node.</param>
/// <param name="Server">The status of its server.</param>
internal sealed record NodeSituation(string Self, PostgresStatus Server)
{
    /// <summary>The job that was running when the probe began; null when there was none.</summary>
    public NodeJob? Job { get; init; }

    /// <summary>The cluster's system identifier as recorded in etcd; null when none is recorded yet.</summary>
    public ClusterRecord? Cluster { get; init; }

    /// <summary>The last restore of the cluster; null when there was none.</summary>
    public RestoreRecord? Restore { get; init; }

    /// <summary>The current or last major upgrade; null when there was none.</summary>
    public UpgradeRecord? Upgrade { get; init; }

    /// <summary>The node's second data directory; null when it has none.</summary>
    public UpgradeFiles? UpgradeFiles { get; init; }

    /// <summary>The create revision of the cluster lock; null while it is free.</summary>
    public long? LockRevision { get; init; }

    /// <summary>True when <see cref="FirstStartRule"/> lets the agents initialize the cluster automatically.</summary>
    public bool MayInitialize { get; init; }

    /// <summary>True from the release of the cluster until this agent has finished its part.</summary>
    public bool IsBeingReleased { get; init; }

    /// <summary>The leader according to etcd; null when there is none.</summary>
    public LeaderRecord? Leader { get; init; }

    /// <summary>True when this process holds the leader lease and can rely on it.</summary>
    public bool HoldsLease { get; init; }

    /// <summary>True when only leader.failsafe keeps the lease. It is acquired again as soon as etcd is back.</summary>
    public bool LeaseDependsOnPromises { get; init; }

    /// <summary>True when the leader's agent reports that its server runs as a primary.</summary>
    public bool LeaderIsPrimary { get; init; }

    /// <summary>
    /// True when standbys can stream from the leader: it is a primary, or a standby that is about to be promoted. A standby that connects
    /// before the promotion has little to catch up afterwards.
    /// </summary>
    public bool LeaderStreams { get; init; }

    /// <summary>The leader's slots as its agent reports them; empty without a report.</summary>
    public IReadOnlyList<ReplicationSlot> LeaderSlots { get; init; } = [];

    /// <summary>The last leader; null when the cluster never had one.</summary>
    public LastLeader? LastLeader { get; init; }

    /// <inheritdoc cref="CommitQuorum.RecordsAreOutdated"/>
    public bool RecordsAreOutdated { get; init; }

    /// <summary>The recorded synchronous policy while the leader key names this node; null otherwise.</summary>
    public SynchronousPolicyRecord? OwnPolicy { get; init; }

    /// <summary>The node that has the published address; null when no address is published or no node has it.</summary>
    public string? PublishedNode { get; init; }

    /// <summary>The last decision; null when there was none.</summary>
    public OperationDecision? Decision { get; init; }

    /// <summary>True while the cluster lock is held.</summary>
    public bool Locked { get; init; }

    /// <summary>True in the agent's first round. A server that is already down is not treated as stopped by an operator.</summary>
    public bool Starting { get; init; }

    /// <summary>True when the agent itself stopped the server, because this node must not be the leader.</summary>
    public bool StoppedByAgent { get; init; }

    /// <summary>The reason why this leader should step down in favor of an eligible standby; null when it should not.</summary>
    public string? Unfit { get; init; }

    /// <summary>True when this standby's WAL must be compared with the leader's, because it may be unable to stream.</summary>
    public bool Stranded { get; init; }

    /// <summary>True when there has been no leader for long enough that another node could have been elected.</summary>
    public bool ElectionIsOverdue { get; init; }

    /// <summary>True during <see cref="UpgradeRule.LeaderGracePeriod"/>.</summary>
    public bool AwaitsUpgradeNode { get; init; }

    /// <summary>failover.mode.</summary>
    public FailoverMode Mode { get; init; } = FailoverMode.Automatic;

    /// <summary>True in maintenance mode. A server that is down stays down, because the operator may have stopped it.</summary>
    public bool Suspended { get; init; }

    /// <summary>True after Stop-PgClusterNode, and during a restore in place. The data directory may be in use for other work.</summary>
    public bool IsKeptStopped { get; init; }

    /// <summary>True while this node has promised a leader that cannot reach etcd not to elect another one (failsafe).</summary>
    public bool Promised { get; init; }

    /// <summary>True when the server belongs to another cluster.</summary>
    public bool IsForeign => Cluster is not null && Cluster.IsForeign(Server.SystemIdentifier);

    /// <summary>True when the server has data from before the last restore.</summary>
    public bool IsReplaced => Restore?.Replaces(Server) == true;

    /// <inheritdoc cref="UpgradeRecord.Replaces"/>
    public bool HasReplacedVersion => Upgrade?.Replaces(Server) == true;

    /// <summary>True when the cluster is managed: its system identifier is recorded, or it had a leader before that was recorded.</summary>
    public bool IsInitialized => Cluster is not null || LastLeader is not null;

    /// <summary>True when there is no leader, and this node may not be promoted because the last leader may still run.</summary>
    public bool AwaitsLastLeader => Leader is null && LastLeader?.MayBeReplacedBy(Self) == false;

    public bool FailoverIsOverdue =>
        this is { Leader: null, ElectionIsOverdue: true, Mode: FailoverMode.Automatic, Suspended: false, Locked: false };

    /// <summary>True when an automatic failover is overdue, and this node has neither a standby nor the last leader's data.</summary>
    public bool IsLeftWithoutLeader =>
        FailoverIsOverdue && (Server.Data == DataDirectoryState.Empty || (Server.Role == NodeRole.Primary && IsSuperseded));

    /// <summary>True while an operation is in progress. The operation then chooses each standby's upstream.</summary>
    public bool OperationRuns => Locked && Decision is { State: DecisionState.Running };

    /// <summary>True during a forced failover from a leader that serves no clients. The operator has chosen the new primary.</summary>
    public bool OperationFences => OperationRuns && Decision is { Fences: true };

    /// <summary>True during a forced failover from this node.</summary>
    public bool IsBeingFenced => OperationFences && Decision!.From == Self;

    /// <inheritdoc cref="Lineage.IsSuperseded"/>
    public bool IsSuperseded => Lineage.IsSuperseded(Self, Server, Leader, Decision);

    public Lineage Lineage => new(LastLeader, RecordsAreOutdated)
    {
        Cluster = Cluster, Replacements = [.. new IDataReplacement?[] { Upgrade, Restore }.OfType<IDataReplacement>()],
    };
}

/// <summary>
/// Decides what an agent does without an operator.
/// <list type="bullet">
/// <item>Only the holder of the leader lease runs as a primary. It acquires the lease before its server may accept writes.</item>
/// <item>A standby streams only from the leader.</item>
/// <item>A server that an operator stopped stays down until the agent is restarted.</item>
/// <item>The agent does not touch a server of another cluster, or any server before the cluster is initialized.</item>
/// </list>
/// </summary>
internal static class NodeRule
{
    public static NodeAction Decide(NodeSituation s) =>
        s.Job is null ? UnlessKeptStopped(s, WithoutJob(s))
        : WhyJobIsObsolete(s) is not null ? NodeAction.CancelJob
        : s.Job.OnlyStarts() ? DuringStart(WithoutJob(s))

        // The job owns the data directory, so a probe may show any state. Only a second primary needs immediate action.
        : s is { IsForeign: false, IsSuperseded: true, Server: { Role: NodeRole.Primary, State: NodeState.Running } } ? NodeAction.Fence
        : NodeAction.None;

    /// <summary>
    /// The reason why the running job is obsolete; null when it is not. Without a leader, a job continues unless the server can hold an
    /// election, because its upstream may become the leader again.
    /// </summary>
    public static string? WhyJobIsObsolete(NodeSituation s) =>
        s.Job?.Kind == JobKinds.Upgrade && !UpgradeRule.IsHeld(s) ? "the upgrade was abandoned"
        : s.Job?.Upstream is not { } upstream ? null
        : s.Leader is { } leader ? (leader.Node == upstream ? null : $"{leader.Node} is now the leader")
        : s.Server is { Role: NodeRole.Standby, State: NodeState.NotStreaming } ? "there is no leader, and this standby can be elected"
        : null;

    /// <summary>Decides from the last probe alone, without waiting for the next round.</summary>
    /// <param name="address">Host and port of the leader's server.</param>
    /// <param name="server">The last probe; null before the first.</param>
    public static LeaderReaction OnNewLeader(
        string self, string leader, string address, PostgresStatus? server, bool holdsLease, NodeJob? job) =>
        leader == self ? (holdsLease ? LeaderReaction.None : LeaderReaction.Round)
        : job?.OnlyStarts() == false ? LeaderReaction.Round
        : server is { Role: NodeRole.Standby, State: NodeState.NotStreaming } ? LeaderReaction.Follow
        : server is { Deposed: true, PostmasterPid: 0 } || server?.UpstreamAddress == address ? LeaderReaction.None
        : LeaderReaction.Round;

    /// <summary>True when a primary has crashed. After the crash of a backend the postmaster stays, and runs crash recovery.</summary>
    /// <param name="servingPostmaster">The postmaster that last served clients.</param>
    public static bool HasCrashed(PostgresStatus server, int servingPostmaster) => server.Role == NodeRole.Primary
        && (server.State == NodeState.Crashed
            || (server is { State: NodeState.Starting, ShuttingDown: false } && server.PostmasterPid == servingPostmaster));

    /// <summary>
    /// A standby may serve reads while etcd is unreachable. A primary starts only when etcd confirms that it is still the primary.
    /// </summary>
    public static bool StartsWithoutStore(PostgresStatus? server, ClusterRecord? cluster) =>
        server is { State: NodeState.Stopped or NodeState.Crashed, Role: NodeRole.Standby, Restoring: false, HalfRewound: false }
        && cluster?.IsForeign(server.SystemIdentifier) != true;

    /// <summary>
    /// True when a stopped primary needs standby.signal before <paramref name="action"/>. Without automatic failover, an operator may
    /// restart the primary manually until another node is the leader.
    /// </summary>
    /// <param name="anotherMayTakeOver">See <see cref="Engine.Agent.LeaderLease.Enforced"/>.</param>
    public static bool IsDeposed(NodeSituation s, NodeAction action, bool anotherMayTakeOver) =>
        s is
        {
            Job: null, IsInitialized: true, IsForeign: false,
            Server: { Role: NodeRole.Primary, PostmasterPid: 0, Data: DataDirectoryState.Cluster }
        }
        && (s.IsSuperseded || s.IsBeingFenced
            || (anotherMayTakeOver && (action == NodeAction.ReleaseLeadership || (s.Leader is null && !s.HoldsLease))));

    private static NodeAction UnlessKeptStopped(NodeSituation s, NodeAction action) =>
        s is { IsKeptStopped: true, Server.PostmasterPid: 0 } && action is NodeAction.Start or NodeAction.Rejoin ? NodeAction.None : action;

    private static NodeAction WithoutJob(NodeSituation s) =>
        s.IsBeingReleased ? NodeAction.Release
        : UpgradeRule.Decide(s) is { } forUpgrade ? forUpgrade
        : RestoreRule.Decide(s) is { } afterRestore ? afterRestore
        : s.IsForeign ? NodeAction.LeaveAlone
        : !s.IsInitialized && !s.MayInitialize ? NodeAction.Wait
        : s.Server.Restoring ? BeingRestored(s)
        : s.Server is { Deposed: true, PostmasterPid: > 0 } ? NodeAction.StopDeposed
        : s.HoldsLease && (s.Server.State is NodeState.Starting or NodeState.Unknown || s.Server.Role == NodeRole.Standby)
            && UnresponsiveLeader(s) is { } action
            ? action
        : s.Server.Data == DataDirectoryState.Empty ? Empty(s)
        : OfThisCluster(s);

    /// <summary>A starting server appears stopped until its postmaster exists. It may still have to be stopped or replaced.</summary>
    private static NodeAction DuringStart(NodeAction action) =>
        action is NodeAction.Start or NodeAction.StartRestore or NodeAction.Recover or NodeAction.LeadAgain or NodeAction.ReleaseLeadership
            or NodeAction.Rejoin or NodeAction.Settle or NodeAction.InstallRestore
            or NodeAction.InstallUpgrade or NodeAction.KeepOldVersion or NodeAction.UndoUpgrade or NodeAction.RollBackUpgrade
            ? NodeAction.None
            : action;

    private static NodeAction OfThisCluster(NodeSituation s) => s.Server switch
    {
        { State: NodeState.Running, Role: NodeRole.Primary } => RunningPrimary(s),
        { State: NodeState.Stopped or NodeState.Crashed, Role: NodeRole.Primary } => PrimaryThatIsDown(s),
        { State: NodeState.Running or NodeState.NotStreaming, Role: NodeRole.Standby } => RunningStandby(s),
        { State: NodeState.Stopped or NodeState.Crashed, Role: NodeRole.Standby } => StandbyThatIsDown(s),
        { State: NodeState.Starting or NodeState.Unknown, Role: NodeRole.Primary, PostmasterPid: > 0 } => UnresponsivePrimary(s),
        _ => NodeAction.None,
    };

    /// <summary>
    /// The last leader keeps the lease during its restore. Otherwise the standbys would elect a leader and undo the restore.
    /// </summary>
    private static NodeAction BeingRestored(NodeSituation s) =>
        s.HoldsLease ? (s.StoppedByAgent && s.Server.PostmasterPid == 0 ? NodeAction.StartRestore : NodeAction.None)
        : s.LastLeader?.Node == s.Self && (s.Leader?.Node ?? s.Self) == s.Self ? NodeAction.Lead
        : NodeAction.None;

    private static NodeAction? UnresponsiveLeader(NodeSituation s) => s.IsBeingFenced ? NodeAction.StepAside : WhenUnfit(s);

    private static NodeAction? WhenUnfit(NodeSituation s) =>
        s.Unfit is null || s.Mode == FailoverMode.Manual || s.Suspended ? null
        : s.Mode == FailoverMode.Advice ? NodeAction.Advise
        : NodeAction.StepAside;

    /// <summary>
    /// This server may accept writes at any moment. An agent that restarts during a long recovery acquires the lease again.
    /// </summary>
    private static NodeAction UnresponsivePrimary(NodeSituation s) =>
        s.Leader is not { } leader ? NodeAction.None
        : leader.Node != s.Self ? NodeAction.Fence
        : s.HoldsLease ? NodeAction.None
        : NodeAction.Lead;

    private static NodeAction Empty(NodeSituation s) =>
        s.LeaderIsPrimary && !s.OperationRuns && !s.Suspended ? NodeAction.Rejoin : NodeAction.None;

    private static NodeAction RunningPrimary(NodeSituation s) =>
        s.IsSuperseded ? NodeAction.Fence
        : PrimaryStartRule.HasGoneBack(s.Self, s.Server, s.LastLeader) ? NodeAction.FenceOutdated
        : !s.HoldsLease || s.LeaseDependsOnPromises || s.Leader is null ? NodeAction.Lead
        : s.PublishedNode != s.Self ? NodeAction.Publish
        : !s.Locked && WhenUnfit(s) is { } action ? action
        : !s.Locked && s.Decision is { State: DecisionState.Running } d && d.From == s.Self ? NodeAction.Abandon
        : NodeAction.None;

    private static NodeAction PrimaryThatIsDown(NodeSituation s)
    {
        // A server that an operator stopped stays down.
        var mayStart = s.Starting || s.StoppedByAgent || (s.Server.State == NodeState.Crashed && !s.Suspended);
        return s.IsSuperseded ? (mayStart && s.LeaderIsPrimary ? NodeAction.Rejoin : NodeAction.None)
            : s.Starting && s.Decision is { State: DecisionState.Running } d && d.From == s.Self ? NodeAction.Settle
            : s.HoldsLease ? (mayStart ? NodeAction.Recover : s.Suspended ? NodeAction.None : NodeAction.ReleaseLeadership)
            : !mayStart || s.IsBeingFenced ? NodeAction.None
            : s.Leader is not null ? NodeAction.Recover
            : s.Starting || s.ElectionIsOverdue ? NodeAction.LeadAgain
            : NodeAction.None;
    }

    private static NodeAction RunningStandby(NodeSituation s) => s.Leader switch
    {
        { } leader when leader.Node == s.Self =>
            IsAsElected(s, leader) ? NodeAction.FinishPromotion : s.HoldsLease ? NodeAction.ReleaseLeadership : NodeAction.None,
        { } =>
            !s.LeaderStreams || s.OperationRuns ? NodeAction.None : s.Stranded && s.LeaderIsPrimary ? NodeAction.Rejoin : NodeAction.Follow,
        null => s.Mode == FailoverMode.Manual || s.Suspended || s.Promised || s.LastLeader is null || s.OperationFences ? NodeAction.None
            : s.Mode == FailoverMode.Advice ? NodeAction.Advise

            // Each vote would disconnect a standby from a working primary whose commits may wait for it.
            : s.AwaitsLastLeader ? NodeAction.None
            : NodeAction.Elect,
    };

    /// <summary>
    /// etcd or the disk may have been reverted. The leader key proves an election only for a timeline that this server has not begun yet,
    /// and only while the server has the WAL and the synchronous standbys with which it won.
    /// </summary>
    private static bool IsAsElected(NodeSituation s, LeaderRecord leader) =>
        leader.Timeline > s.Server.Timeline && s.LastLeader?.Flushed is null && !(s.Server.Lsn < s.LastLeader?.Lsn)
        && s.OwnPolicy?.RequiresTheSameAs(SynchronousPolicyRecord.Parse(s.Self, leader.Timeline, s.Server.SynchronousStandbyNames))
            != false;

    private static NodeAction StandbyThatIsDown(NodeSituation s) =>
        !(s.Starting || s.StoppedByAgent || (s.Server.State == NodeState.Crashed && !s.Suspended)) ? NodeAction.None
        : !s.Server.HalfRewound ? NodeAction.Start
        : s.LeaderIsPrimary ? NodeAction.Rejoin
        : NodeAction.None;
}
