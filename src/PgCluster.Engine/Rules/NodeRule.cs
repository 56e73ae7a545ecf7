using PgCluster.Engine.Configuration;
using PgCluster.Engine.State;

namespace PgCluster.Engine.Rules;

/// <summary>What an agent does about its server.</summary>
internal enum NodeAction
{
    /// <summary>Nothing.</summary>
    None = 0,

    /// <summary>Start it as the standby it is.</summary>
    Start,

    /// <summary>Take the leadership: the server runs as a primary already.</summary>
    Lead,

    /// <summary>Take the leadership, then start the server as the primary it was.</summary>
    LeadAgain,

    /// <summary>The leader's server is down: hand over, or restart it in place.</summary>
    Recover,

    /// <summary>Give the leadership back and leave the server down: a person stopped it.</summary>
    ReleaseLeadership,

    /// <summary>Go on with a takeover that this node has won and not finished.</summary>
    FinishTakeover,

    /// <summary>Nobody leads: hold an election.</summary>
    Elect,

    /// <summary>Write to the history what would be done, and do nothing.</summary>
    Advise,

    /// <summary>Publish this node as the primary.</summary>
    Publish,

    /// <summary>Let it stream from the leader.</summary>
    Follow,

    /// <summary>Bring it back as a standby of the leader, by rewind or a new copy where it has to be.</summary>
    Rejoin,

    /// <summary>Stop it: another node leads.</summary>
    Fence,

    /// <summary>Stop it and release the leadership: it serves no clients, and a standby can replace it.</summary>
    StepAside,

    /// <summary>End an operation that nobody carries on: its lock is gone and it was not decided.</summary>
    Abandon,

    /// <summary>Settle the operation that stopped it, then decide again.</summary>
    Settle,

    /// <summary>Leave it alone: its data directory is of another cluster.</summary>
    LeaveAlone,

    /// <summary>Stop it: it runs as a primary with less WAL than it had before.</summary>
    FenceOutdated,

    /// <summary>Stop it: another program has started a deposed primary, which runs in recovery.</summary>
    StopDeposed,

    /// <summary>Start a server that an operator has restored, under the leader lease.</summary>
    StartRestore,

    /// <summary>Leave it alone for now: the cluster is not initialised.</summary>
    Wait,

    /// <summary>Cancel the job that runs: it has lost its purpose.</summary>
    CancelJob,
}

/// <summary>What an agent does as soon as the leader key names a new leader.</summary>
internal enum LeaderReaction
{
    /// <summary>Nothing before its next regular round.</summary>
    None = 0,

    /// <summary>A round, at once.</summary>
    Round,

    /// <summary>
    /// Replicate from the leader without a round, which takes longer than the promotion: commits may wait for this standby.
    /// </summary>
    Follow,
}

/// <summary>What an agent knows when it decides.</summary>
/// <param name="Self">Its node.</param>
/// <param name="Server">Its server.</param>
internal sealed record NodeSituation(string Self, PostgresStatus Server)
{
    /// <summary>The job that was running when the probe began; null when there was none.</summary>
    public NodeJob? Job { get; init; }

    /// <summary>Which database system the cluster is; null when nobody has said so yet.</summary>
    public ClusterIdentity? Cluster { get; init; }

    /// <summary>True when the agents may initialise the cluster by themselves, as <see cref="FirstStartRule"/> has it.</summary>
    public bool MayBegin { get; init; }

    /// <summary>Who leads, as the store says; null when nobody does.</summary>
    public LeaderRecord? Leader { get; init; }

    /// <summary>True when this process holds the leadership and can rely on it.</summary>
    public bool HoldsLease { get; init; }

    /// <summary>True when the leader's agent says that its server runs as a primary.</summary>
    public bool LeaderIsPrimary { get; init; }

    /// <summary>
    /// True when the leader can be streamed from: it is a primary, or a standby that is about to be promoted. Who follows it before that
    /// has little left to do after it.
    /// </summary>
    public bool LeaderStreams { get; init; }

    /// <summary>The leader's slots, as its agent says; empty when it does not.</summary>
    public IReadOnlyList<ReplicationSlot> LeaderSlots { get; init; } = [];

    /// <summary>Who led last; null when nobody ever did.</summary>
    public LastLeader? LastLeader { get; init; }

    /// <summary>The synchronous policy on record while the leader key names this node; null otherwise.</summary>
    public SynchronousPolicyRecord? OwnPolicy { get; init; }

    /// <summary>The node the published address belongs to; null when none is published or it belongs to none.</summary>
    public string? PublishedNode { get; init; }

    /// <summary>The last decision; null when there was none.</summary>
    public OperationDecision? Decision { get; init; }

    /// <summary>True while somebody holds the cluster's lock.</summary>
    public bool Locked { get; init; }

    /// <summary>True at the agent's first look: whatever it finds down was not stopped under its eyes.</summary>
    public bool Starting { get; init; }

    /// <summary>True when the agent itself stopped the server, because this node must not lead.</summary>
    public bool StoppedByAgent { get; init; }

    /// <summary>Why this leader should make way for a standby that can be elected; null when it should not.</summary>
    public string? Unfit { get; init; }

    /// <summary>
    /// True when this standby has streamed from nobody for so long that there has to be more to it than a moment's trouble.
    /// </summary>
    public bool Stranded { get; init; }

    /// <summary>True when nobody has led for so long that others had their chance.</summary>
    public bool OthersHadTheirChance { get; init; }

    /// <summary>What the agents do about a lost leader.</summary>
    public FailoverMode Mode { get; init; } = FailoverMode.Automatic;

    /// <summary>True while a person has suspended that: whatever is down stays down, for the person may have stopped it.</summary>
    public bool Suspended { get; init; }

    /// <summary>True while this node has promised a leader that has lost the store to let nobody else lead.</summary>
    public bool Promised { get; init; }

    /// <summary>True when the server is not of this cluster.</summary>
    public bool IsForeign => Cluster is not null && Cluster.IsForeign(Server.SystemIdentifier);

    /// <summary>
    /// True when the cluster is under management: somebody has said which one it is, or has led it before anybody said so.
    /// </summary>
    public bool IsInitialized => Cluster is not null || LastLeader is not null;

    /// <summary>True when nobody leads, and this node may not take over because the last leader may still run.</summary>
    public bool AwaitsLastLeader => Leader is null && LastLeader?.MayBeReplacedBy(Self) == false;

    /// <summary>True when an automatic failover is overdue, and this node has neither a standby nor the last leader's data.</summary>
    public bool IsLeftWithoutLeader => this is { Leader: null, OthersHadTheirChance: true, Mode: FailoverMode.Automatic, Suspended: false }
        && !Locked && (Server.Data == DataDirectoryState.Empty || (Server.Role == NodeRole.Primary && AnotherOutranks));

    /// <summary>True while an operation is under way: it decides who streams from whom.</summary>
    public bool OperationRuns => Locked && Decision is { State: DecisionState.Running };

    /// <summary>
    /// True while an operator forces a failover away from a leader that serves no clients. The operator has chosen its successor.
    /// </summary>
    public bool OperationFences => OperationRuns && Decision is { Fences: true };

    /// <summary>True while that leader is this node.</summary>
    public bool IsBeingFenced => OperationFences && Decision!.From == Self;

    /// <summary>
    /// True when the store or the history names another node than this one, on a timeline that this server cannot outrank.
    /// </summary>
    public bool AnotherOutranks =>
        (Leader is { } leader && leader.Node != Self)
        || (Decision is { State: DecisionState.Promoted } decided && decided.Target != Self && decided.Timeline > Server.Timeline)
        || (Leader is null && LastLeader is { } last && last.Node != Self && last.Timeline >= Server.Timeline);
}

/// <summary>
/// What an agent does by itself. Only the node that holds the leadership runs as a primary, and it takes it before its server may accept
/// writes; a standby follows the leader and nobody else; a server that a person stopped stays down until the agent is started again. A
/// server of another cluster, and every server before the cluster is initialised, is none of its business.
/// </summary>
internal static class NodeRule
{
    /// <summary>Decides.</summary>
    public static NodeAction Decide(NodeSituation s) =>
        s.Job is null ? WithoutJob(s)
        : WhyJobIsObsolete(s) is not null ? NodeAction.CancelJob
        : s.Job.OnlyStarts() ? DuringStart(WithoutJob(s))

        // The job owns the data directory, and a probe may show anything. Only a second primary cannot wait.
        : s is { IsForeign: false, AnotherOutranks: true, Server: { Role: NodeRole.Primary, State: NodeState.Running } } ? NodeAction.Fence
        : NodeAction.None;

    /// <summary>
    /// Why the job that runs has lost its purpose; null when it has not. Without a leader it continues: its upstream may lead again.
    /// </summary>
    public static string? WhyJobIsObsolete(NodeSituation s) =>
        s.Job?.Upstream is not { } upstream ? null
        : s.Leader is { } leader ? (leader.Node == upstream ? null : $"{leader.Node} leads now")
        : s.Server is { Role: NodeRole.Standby, State: NodeState.NotStreaming } ? "no node leads, and this standby can hold an election"
        : null;

    /// <summary>Decides by the last probe alone, before the next round.</summary>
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
    /// A standby may serve reads while etcd is unreachable. A primary starts only when etcd says that it still is the one.
    /// </summary>
    public static bool StartsWithoutStore(PostgresStatus? server, ClusterIdentity? cluster) =>
        server is { State: NodeState.Stopped or NodeState.Crashed, Role: NodeRole.Standby, Restoring: false, HalfRewound: false }
        && cluster?.IsForeign(server.SystemIdentifier) != true;

    /// <summary>
    /// True when a stopped primary needs standby.signal before <paramref name="action"/>. Where no node takes over automatically, an
    /// operator may restart the primary by hand until another node leads.
    /// </summary>
    /// <param name="anotherMayTakeOver">See <see cref="Engine.Agent.LeaderLease.Enforced"/>.</param>
    public static bool IsDeposed(NodeSituation s, NodeAction action, bool anotherMayTakeOver) =>
        s is
        {
            Job: null, IsInitialized: true, IsForeign: false,
            Server: { Role: NodeRole.Primary, PostmasterPid: 0, Data: DataDirectoryState.Cluster }
        }
        && (s.AnotherOutranks || s.IsBeingFenced
            || (anotherMayTakeOver && (action == NodeAction.ReleaseLeadership || (s.Leader is null && !s.HoldsLease))));

    private static NodeAction WithoutJob(NodeSituation s) =>
        s.IsForeign ? NodeAction.LeaveAlone
        : !s.IsInitialized && !s.MayBegin ? NodeAction.Wait
        : s.Server.Restoring ? BeingRestored(s)
        : s.Server is { Deposed: true, PostmasterPid: > 0 } ? NodeAction.StopDeposed
        : s.HoldsLease && (s.Server.State is NodeState.Starting or NodeState.Unknown || s.Server.Role == NodeRole.Standby)
            && SilentLeader(s) is { } action
            ? action
        : s.Server.Data == DataDirectoryState.Empty ? Empty(s)
        : OfThisCluster(s);

    /// <summary>
    /// A server that is being started looks stopped until its postmaster exists. It may still have to be stopped or replaced.
    /// </summary>
    private static NodeAction DuringStart(NodeAction action) =>
        action is NodeAction.Start or NodeAction.StartRestore or NodeAction.Recover or NodeAction.LeadAgain or NodeAction.ReleaseLeadership
            or NodeAction.Rejoin or NodeAction.Settle
            ? NodeAction.None
            : action;

    private static NodeAction OfThisCluster(NodeSituation s) => s.Server switch
    {
        { State: NodeState.Running, Role: NodeRole.Primary } => RunningPrimary(s),
        { State: NodeState.Stopped or NodeState.Crashed, Role: NodeRole.Primary } => PrimaryThatIsDown(s),
        { State: NodeState.Running or NodeState.NotStreaming, Role: NodeRole.Standby } => RunningStandby(s),
        { State: NodeState.Stopped or NodeState.Crashed, Role: NodeRole.Standby } => StandbyThatIsDown(s),
        { State: NodeState.Starting or NodeState.Unknown, Role: NodeRole.Primary, PostmasterPid: > 0 } => SilentPrimary(s),
        _ => NodeAction.None,
    };

    /// <summary>The last leader keeps the lease during its restore, or the standbys would elect one of themselves and undo it.</summary>
    private static NodeAction BeingRestored(NodeSituation s) =>
        s.HoldsLease ? (s.StoppedByAgent && s.Server.PostmasterPid == 0 ? NodeAction.StartRestore : NodeAction.None)
        : s.LastLeader?.Node == s.Self && (s.Leader?.Node ?? s.Self) == s.Self ? NodeAction.Lead
        : NodeAction.None;

    private static NodeAction? SilentLeader(NodeSituation s) => s.IsBeingFenced ? NodeAction.StepAside : MakeWay(s);

    private static NodeAction? MakeWay(NodeSituation s) =>
        s.Unfit is null || s.Mode == FailoverMode.Manual || s.Suspended ? null
        : s.Mode == FailoverMode.Advice ? NodeAction.Advise
        : NodeAction.StepAside;

    /// <summary>It may accept writes at any moment. An agent that is restarted during a long recovery takes the lease up again.</summary>
    private static NodeAction SilentPrimary(NodeSituation s) =>
        s.Leader is not { } leader ? NodeAction.None
        : leader.Node != s.Self ? NodeAction.Fence
        : s.HoldsLease ? NodeAction.None
        : NodeAction.Lead;

    private static NodeAction Empty(NodeSituation s) =>
        s.LeaderIsPrimary && !s.OperationRuns && !s.Suspended ? NodeAction.Rejoin : NodeAction.None;

    private static NodeAction RunningPrimary(NodeSituation s) =>
        s.AnotherOutranks ? NodeAction.Fence
        : PrimaryStartRule.HasGoneBack(s.Self, s.Server, s.LastLeader) ? NodeAction.FenceOutdated
        : !s.HoldsLease || s.Leader is null ? NodeAction.Lead
        : s.PublishedNode != s.Self ? NodeAction.Publish
        : !s.Locked && MakeWay(s) is { } action ? action
        : !s.Locked && s.Decision is { State: DecisionState.Running } d && d.From == s.Self ? NodeAction.Abandon
        : NodeAction.None;

    private static NodeAction PrimaryThatIsDown(NodeSituation s)
    {
        // Not one that a person stopped: who wants it to stay down may have it so.
        var mayStart = s.Starting || s.StoppedByAgent || (s.Server.State == NodeState.Crashed && !s.Suspended);
        return s.AnotherOutranks ? (mayStart && s.LeaderIsPrimary ? NodeAction.Rejoin : NodeAction.None)
            : s.Starting && s.Decision is { State: DecisionState.Running } d && d.From == s.Self ? NodeAction.Settle
            : s.HoldsLease ? (mayStart ? NodeAction.Recover : s.Suspended ? NodeAction.None : NodeAction.ReleaseLeadership)
            : !mayStart || s.IsBeingFenced ? NodeAction.None
            : s.Leader is not null ? NodeAction.Recover
            : s.Starting || s.OthersHadTheirChance ? NodeAction.LeadAgain
            : NodeAction.None;
    }

    private static NodeAction RunningStandby(NodeSituation s) => s.Leader switch
    {
        { } leader when leader.Node == s.Self =>
            IsAsElected(s, leader) ? NodeAction.FinishTakeover : s.HoldsLease ? NodeAction.ReleaseLeadership : NodeAction.None,
        { } =>
            !s.LeaderStreams || s.OperationRuns ? NodeAction.None : s.Stranded && s.LeaderIsPrimary ? NodeAction.Rejoin : NodeAction.Follow,
        null => s.Mode == FailoverMode.Manual || s.Suspended || s.Promised || s.LastLeader is null || s.OperationFences ? NodeAction.None
            : s.Mode == FailoverMode.Advice ? NodeAction.Advise

            // Each vote would take a standby off a primary that works, and whose commits may wait for it.
            : s.AwaitsLastLeader ? NodeAction.None
            : NodeAction.Elect,
    };

    /// <summary>
    /// etcd or the disk may have gone back. The leader key proves an election only for a timeline that this server has yet to begin, and
    /// only while the server has the WAL and the synchronous standbys with which it won.
    /// </summary>
    private static bool IsAsElected(NodeSituation s, LeaderRecord leader) =>
        leader.Timeline > s.Server.Timeline && s.LastLeader?.Flushed is null && !(s.Server.Lsn < s.LastLeader?.Lsn)
        && s.OwnPolicy?.AsksTheSameAs(SynchronousPolicyRecord.Parse(s.Self, leader.Timeline, s.Server.SynchronousStandbyNames)) != false;

    private static NodeAction StandbyThatIsDown(NodeSituation s) =>
        !(s.Starting || s.StoppedByAgent || (s.Server.State == NodeState.Crashed && !s.Suspended)) ? NodeAction.None
        : !s.Server.HalfRewound ? NodeAction.Start
        : s.LeaderIsPrimary ? NodeAction.Rejoin
        : NodeAction.None;
}
