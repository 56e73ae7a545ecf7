using Microsoft.Extensions.Logging;
using PgCluster.Engine.Health;
using PgCluster.Engine.Leadership;
using PgCluster.Engine.Replication;

namespace PgCluster.Engine.Node;

/// <summary>
/// The agent of one node under the native manager. It wires up the components, runs the etcd watches and each <see cref="NodeRound"/>, and
/// shuts them down.
/// </summary>
internal sealed class NodeSupervisor : AgentLoop, IAsyncDisposable
{
    // How long a dead primary's listening sockets are held open if a pooler cannot be paused. After that, the port is free for an operator
    // who starts the server manually.
    private static readonly TimeSpan MaxSocketHold = TimeSpan.FromSeconds(1);

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(50);

    private readonly NodeContext _node;
    private readonly StandbyLease _standbyLease;
    private readonly LeaseGrant _grant;
    private readonly TermContinuation _continuation;
    private readonly InheritedDeadline _inheritedDeadline;
    private readonly LeaseRevocation _revocation;
    private readonly AutomaticFailover _failover;
    private readonly SituationTracker _situation;
    private readonly LeaderWatch _leaderWatch;
    private readonly NodeRound _round;
    private readonly RoleWatch _roleWatch = new();
    private readonly RoleLoop _roles;
    private readonly CancellationTokenSource _stopping = new();
    private Task _rounds = Task.CompletedTask;

    /// <summary>
    /// Creates the agent of <paramref name="self"/>. <paramref name="guard"/> kills the server if this process cannot stop it.
    /// <paramref name="hook"/> runs after every round of the role loop. The caller owns <paramref name="work"/>.
    /// </summary>
    public NodeSupervisor(
        NodeConfig self, ClusterMembership membership, IPostgresServer server, IDataDirectory directory, IClusterStore store,
        IClusterPeers peers,
        HealthWatch consensus, ISoftwareWatchdog guard, TimeProvider time, ILogger<NodeSupervisor> logger, string version, string machine,
        IRoleHook? hook = null, LongWork? work = null)
    {
        var config = membership.Config;
        _node = new NodeContext(
            self, membership, server, directory, store, peers, work ?? new(), consensus, guard, time, logger, version, machine);
        _roles = new RoleLoop(_node, _roleWatch, hook);
        var synchronous = new SynchronousStandbyLoop(_node, _roleWatch.IsVoter, time, logger);
        var check = new PrimaryStartCheck(_node, directory);
        var fitness = new LeaderFitness(_node);
        var rejoin = new NodeRejoin(_node);
        var stepDown = new NodeStepDown(_node);
        var start = new ServerStart(_node, stepDown);
        var voter = new NodeVoter(_node);
        var failsafe = new NodeFailsafe(_node);
        var acquisition = new LeaseAcquisition(_node, stepDown);
        var election = new NodeElection(_node, voter);
        var leader = new NodeLeader(_node, acquisition, synchronous, check, stepDown, start);
        var recovery = new PrimaryRecovery(_node, leader, stepDown, start, check);
        var promotion = new NodePromotion(_node, acquisition, leader, election, stepDown, synchronous, check);
        _node.Lease.RequestConfirmation = failsafe.RequestAsync;
        _standbyLease = new StandbyLease(_node, leader, guard, logger);
        _grant = new LeaseGrant(config.Leader.Ttl, _node.Notes, time);
        _continuation = new TermContinuation(_node, failsafe, _standbyLease, guard);
        _inheritedDeadline = new InheritedDeadline(_node, stepDown, guard);
        _revocation = new LeaseRevocation(_node, _grant, logger);
        _failover = new AutomaticFailover(_node, stepDown, start, recovery, election, promotion);
        _situation = new SituationTracker(_node, fitness, _standbyLease, _failover);
        _leaderWatch = new LeaderWatch(_node, voter);
        Commands = new NodeCommands(_node, leader, start, voter, promotion, failsafe, rejoin, _roles, _stopping.Token);
        var parts = new DutyParts(_node, stepDown, start);
        _node.Duties = [.. FeatureList.All.Select(feature => feature.CreateDuty(parts)).OfType<NodeDuty>()];
        _node.Work.Attach(_node);
        var actions = new NodeActions(
            _node, _failover, leader, stepDown, recovery, start, rejoin, election, fitness, Commands, _stopping.Token);
        _round = new NodeRound(_node, _situation, actions, _failover, _leaderWatch, start, new ReadOnlyFallback(_node, stepDown));
    }

    public override NodeCommands Commands { get; }

    public ILeaseGrantor Grantor => _grant;

    public override IReadOnlyList<NodeDuty> Duties => _node.Duties;

    /// <summary>The state for the next agent. It is final once this agent has stopped.</summary>
    public NodeMemory Memory => _node.Memory with { Grant = _grant.Irrevocable };

    public bool IsClusterSuspended => _node.IsClusterSuspended;

    public NodeShutdown Shutdown => new(_node, _failover);

    public override LastLeader? LastLeader => _node.State?.LastLeader;

    private protected override AgentContext Node => _node;

    private protected override TimeSpan UntilNextRound
    {
        get
        {
            // A server that was down at the agent's start waits for the first complete round, so that round is retried quickly.
            var regular = _node is { Intent.Starting: true, FoundRunning: false }
                ? TimeSpan.FromMilliseconds(200)
                : _node.Time.AlignToTick(_node.Config.Agent.ProbeInterval);

            // The round comes earlier if the silence of another leader reaches a threshold before then.
            return _situation.NextSilence is { } next && next > TimeSpan.Zero && next < regular ? next : regular;
        }
    }

    /// <summary>
    /// Restores the previous agent's state; null for none. Call it after that agent has stopped, and before <see cref="RunAsync"/>.
    /// </summary>
    public void ContinueFrom(NodeMemory? memory)
    {
        _node.ContinueFrom(memory);
        _grant.MakeIrrevocable(memory?.Grant ?? _node.Notes.Current.Grant);
    }

    /// <summary>Runs until cancelled. The server is left as it is.</summary>
    public override async Task RunAsync(CancellationToken cancellationToken)
    {
        using var linked = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, _stopping.Token);
        var token = linked.Token;
        var watching = _node.Loops.RunAsync(
            [
                Node.Watch(StoreKeys.Leader, seen => _leaderWatch.OnLeaderKey(seen, token)),
                Node.Watch(_node.Keys.Primary, _leaderWatch.OnPrimaryKey),
                Node.Watch(StoreKeys.Cluster, _ => _node.Wake()),
                Node.Watch(StoreKeys.Members, _ => _situation.MembersChanged(), isPrefix: true),
                Node.Watch(StoreKeys.Roles, _roleWatch.Apply),

                // Record heartbeats as they arrive. A round would see them late.
                Node.Watch(StoreKeys.LeaderHeartbeat, seen => OnHeartbeat(seen.After?.ModRevision ?? 0)),
                ("standby lease", _standbyLease.RunAsync), ("lease revocation", _revocation.RunAsync),
                ("inherited deadline", _inheritedDeadline.RunAsync),
                ("backend crashes", WatchBackendsAsync), ("postmaster exit", WatchProcessAsync),
                ("pooler connections", _node.Contacts.RunAsync), ("roles", _roles.RunAsync),
                ("application trial", stop => _node.Serving.RunAsync(_node, stop)),
                .. _node.Duties.SelectMany(duty => duty.Loops),
            ],
            token);

        // Assigned before the first round, because rounds can complete synchronously while another thread disposes the agent.
        var rounds = new TaskCompletionSource<Task>();
        _rounds = rounds.Task.Unwrap();
        rounds.SetResult(ContinueAndRunRoundsAsync(token));
        await _rounds;
        await Task.WhenAll(watching, Commands.UntilSettledAsync(), _failover.Unfinished, _leaderWatch.Unfinished, _node.Guard.Ensuring)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _grant.MakeIrrevocable();
        await _node.Work.DetachAsync();
    }

    /// <summary>
    /// Returns when this agent has completed a round and has no unfinished work. A successor can then replace it without losing anything,
    /// including the leader lease, which the successor reacquires.
    /// </summary>
    public override async Task WaitUntilIdleAsync(CancellationToken cancellationToken)
    {
        // TryWithdrawForHandoff asks for the withdrawal of the standby lease, so it is called only when nothing else prevents the handoff.
        await _node.Time.WaitWhileAsync(() => IsBusy() || !_standbyLease.TryWithdrawForHandoff(), PollInterval, cancellationToken);

        bool IsBusy()
        {
            var isReady = _round.HasActed && _node.Lease.CanHandOff;
            if (!isReady)
            {
                return true;
            }

            // An operation has the server stopped, an automatic failover is in progress, or a successor would have to repeat long work.
            return _node.Intent.StoppedFor is not null || !_failover.IsAtRest || _node.Work.PreventsHandoff;
        }
    }

    /// <summary>
    /// Withdraws the standby lease permanently. Called as soon as the agent is asked to stop, because the withdrawal needs etcd, which may
    /// be gone a moment later if all hosts are shutting down.
    /// </summary>
    public void RetireStandbyLease() => _standbyLease.Retire();

    /// <summary>
    /// See <see cref="LeaderLease.ExpectSuccessor"/>. Call it after <see cref="RunAsync"/> has returned, and before the next agent can
    /// start.
    /// </summary>
    public void ExpectSuccessor() => _node.Lease.ExpectSuccessor();

    /// <summary>See <see cref="LeaderLease.RenewUntilReplacedAsync"/>.</summary>
    public Task RenewUntilReplacedAsync() => _node.Lease.RenewUntilReplacedAsync();

    /// <summary>
    /// Deletes the node's report from etcd. The server is left as it is, and a leader remains the leader until its lease expires.
    /// </summary>
    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync();
        await Task.WhenAll(_rounds, _node.Work.DetachAsync(), Commands.ReturnTimer, _failover.Unfinished, _leaderWatch.Unfinished)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await _node.Lease.DisposeAsync();
        await _node.Report.DisposeAsync();
        _stopping.Dispose();
        _roles.Dispose();
        _node.Dispose();
    }

    private protected override Task ReconcileAsync(CancellationToken cancellationToken) => _round.RunAsync(cancellationToken);

    private async Task ContinueAndRunRoundsAsync(CancellationToken cancellationToken)
    {
        await _continuation.RunAsync(cancellationToken);
        await RunRoundsAsync(cancellationToken);
    }

    private void OnHeartbeat(long revision)
    {
        _node.Silence.Heard(revision);
        _grant.OnHeartbeat(revision);
    }

    /// <summary>Starts a failover round as soon as the postmaster exits, without waiting for the next probe.</summary>
    private async Task WatchProcessAsync(CancellationToken cancellationToken)
    {
        while (!cancellationToken.IsCancellationRequested)
        {
            if (_node.Status is { PostmasterPid: > 0 and var postmaster })
            {
                // The wait begins before the sockets are duplicated. If the server restarts between the two calls, the wait is for the old
                // postmaster and ends at once. In the other order, the old sockets would stay open for as long as the new postmaster runs.
                var exit = _node.Server.Process.WaitForExitAsync(cancellationToken);
                using var listeners = _node.Server.Process.HoldListeners();
                await exit;

                var paused = _failover.OnPostmasterExit(postmaster);
                _node.WakeForFailover();

                // Keep the sockets open until the poolers are paused. A pooler whose connection is refused before that rejects its own
                // clients.
                await paused.WaitAsync(MaxSocketHold, _node.Time, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }

            await Task.Delay(_node.Config.Agent.ProbeInterval, _node.Time, cancellationToken);
        }
    }

    /// <summary>The crash of a backend leaves the postmaster running, so only a probe shows it. This starts that probe at once.</summary>
    private async Task WatchBackendsAsync(CancellationToken cancellationToken)
    {
        while (!cancellationToken.IsCancellationRequested)
        {
            if (_node.Status is { Role: NodeRole.Primary, State: NodeState.Running }
                && await _node.Server.Process.WaitForBackendCrashAsync(cancellationToken) && _node.Intent.StoppedFor is null)
            {
                _node.WakeForFailover();
            }

            await Task.Delay(_node.Config.Agent.ProbeInterval, _node.Time, cancellationToken);
        }
    }
}
