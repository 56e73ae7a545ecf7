using Microsoft.Extensions.Logging;
using PgCluster.Engine.Archive;
using PgCluster.Engine.Configuration;
using PgCluster.Engine.Failover;
using PgCluster.Engine.Health;
using PgCluster.Engine.Leadership;
using PgCluster.Engine.Membership;
using PgCluster.Engine.Roles;
using PgCluster.Engine.Store;
using PgCluster.Engine.Switchover;
using PgCluster.Engine.Synchronous;
using PgCluster.Engine.Topology;

namespace PgCluster.Engine.Nodes;

/// <summary>
/// The agent of one node, manager native: watches its server and who leads, publishes the node's state and, as the leader, its
/// address, and does what <see cref="NodeRule"/> says.
/// </summary>
internal sealed class NodeSupervisor : AgentLoop, IAsyncDisposable
{
    // How long connections to a dead leader hang while a pooler cannot be paused; whoever starts the server by hand finds its port free after it.
    private static readonly TimeSpan HoldAtMost = TimeSpan.FromSeconds(1);

    private static readonly TimeSpan BetweenLooks = TimeSpan.FromMilliseconds(50);

    private readonly NodeContext _node;
    private readonly NodeLeader _leader;
    private readonly LeaderFitness _fitness;
    private readonly NodePromotion _promotion;
    private readonly NodeFailsafe _failsafe;
    private readonly NodeRejoin _rejoin;
    private readonly NodeSlots _slots;
    private readonly NodeAdvice _advice;
    private readonly SituationReader _situation;
    private readonly RedirectSettler _redirects;
    private readonly RoleWatch _roleWatch = new();
    private readonly RoleLoop _roles;
    private readonly CancellationTokenSource _stopping = new();

    // An agent before this one may have died between a new copy and the removal of the old one.
    private bool _cleanedUp;
    private bool _hasLeaderLeft;

    // standby.signal is written once for each stop: an operator who removes it, to run pg_rewind by hand, is not overruled.
    private bool _isMarkedDeposed;

    // Looked, and done what followed from it, at least once.
    private volatile bool _hasActed;
    private Task _election = Task.CompletedTask;
    private Task _following = Task.CompletedTask;

    /// <summary>Makes the agent of <paramref name="self"/>. <paramref name="guard"/> ends the server when this process cannot; <paramref name="hook"/> runs after every round of the role loop.</summary>
    public NodeSupervisor(
        NodeConfig self, ClusterMembership membership, IPostgresServer server, IDataDirectory directory, IClusterStore store, IClusterPeers peers,
        HealthWatch consensus, ILeaderGuard guard, TimeProvider time, ILogger<NodeSupervisor> logger, string version, string machine, IRoleHook? hook = null)
    {
        var config = membership.Config;
        _node = new NodeContext(self, membership, server, directory, store, peers, consensus, guard, time, logger, version, machine);
        _roles = new RoleLoop(_node, _roleWatch, hook);
        var synchronous = new SynchronousStandbyLoop(self, config, server, store, _node.IsHealthy, _node.IsSuspended, _roleWatch.IsVoter, _node.IsCutOff, time, logger);
        _leader = new NodeLeader(_node, synchronous, new PrimaryStartCheck(_node, directory));
        _fitness = new LeaderFitness(_node);
        _failsafe = new NodeFailsafe(_node);
        _promotion = new NodePromotion(_node, _leader, _failsafe, synchronous);
        _rejoin = new NodeRejoin(_node);
        _slots = new NodeSlots(_node);
        _advice = new NodeAdvice(_node);
        _situation = new SituationReader(_node, _fitness, _failsafe, new NodeSuspicion(_node.PostgresAnswersAsync, _promotion.BeginPause));
        Commands = new NodeCommands(_node, _leader, _promotion, _failsafe, _rejoin, _roles, _stopping.Token);

        // Until then a pause of the redirect's client may still be held.
        _redirects = new RedirectSettler(server, store, config.Failover.PauseExpiry, time, logger, config.Nodes);
    }

    public override NodeCommands Commands { get; }

    /// <summary>What the next one goes on from; final when this one has ended its work.</summary>
    public NodeMemory Memory => _node.Memory;

    public bool IsClusterSuspended => _situation.State?.IsSuspended == true;

    public NodeShutdown Shutdown => new(_node, _leader);

    public override LastLeader? LastLeader => _situation.State?.LastLeader;

    private protected override AgentContext Node => _node;

    private protected override TimeSpan UntilNextRound
    {
        get
        {
            var regular = _node is { Intent.Starting: true, FoundRunning: false } ? TimeSpan.FromMilliseconds(200) : _node.Time.OnBeat(_node.Config.Agent.ProbeInterval);
            return _situation.NextSilence is { } next && next > TimeSpan.Zero && next < regular ? next : regular;
        }
    }

    /// <summary>Goes on from what the agent before this one remembered, null for nothing; when that one has ended its work, and before <see cref="RunAsync"/>.</summary>
    public void GoOnFrom(NodeMemory? memory)
    {
        if (memory is not null)
        {
            _node.Memory = memory;
        }

        _failsafe.GoOn();
    }

    /// <summary>Works until <paramref name="cancellationToken"/> ends it; the server stays as it is then.</summary>
    public override async Task RunAsync(CancellationToken cancellationToken)
    {
        using var linked = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, _stopping.Token);
        var token = linked.Token;
        var watching = Task.WhenAll(
            TrackAsync(StoreKeys.Leader, false, seen => OnLeader(seen, token), token),
            TrackAsync(_node.Keys.Primary, false, _ => _node.Wake(), token),
            TrackAsync(StoreKeys.Cluster, false, _ => _node.Wake(), token),
            TrackAsync(StoreKeys.Members, true, _ => _situation.MembersChanged(), token),
            TrackAsync(StoreKeys.Roles, false, _roleWatch.Apply, token),

            // As they come: a round hears them late.
            TrackAsync(StoreKeys.LeaderHeartbeat, false, seen => _node.Silence.Heard(seen.After?.ModRevision ?? 0), token),
            WatchProcessAsync(token), _node.Contacts.RunAsync(token), _roles.RunAsync(token), new ArchiveLoop(_node).RunAsync(token));
        await RunRoundsAsync(token);
        await Task.WhenAll(watching, Commands.UntilSettledAsync(), _election, _following, _leader.SteppingDown, _node.Guard.Ensuring).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    /// <summary>
    /// Returns when this agent has looked and acted at least once, and nothing that it has begun is unfinished: whoever takes its work over then loses nothing by it, the leadership included, which an agent
    /// takes up from the one before it.
    /// </summary>
    public override async Task UntilAtRestAsync(CancellationToken cancellationToken)
    {
        while (!_hasActed || !_node.Lease.CanBeRelieved || _node.Intent.StoppedFor is not null || !_election.IsCompleted || !_leader.SteppingDown.IsCompleted)
        {
            await Task.Delay(BetweenLooks, _node.Time, cancellationToken);
        }
    }

    /// <summary>See <see cref="LeaderLease.AwaitRelief"/>; when <see cref="RunAsync"/> has ended, and before the next agent can begin.</summary>
    public void AwaitRelief() => _node.Lease.AwaitRelief();

    /// <summary>See <see cref="LeaderLease.UntilRelievedAsync"/>.</summary>
    public Task UntilRelievedAsync() => _node.Lease.UntilRelievedAsync();

    /// <summary>Withdraws the node's report from the store. The server stays as it is, and for the rest of its lease a leader stays the leader.</summary>
    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync();
        await Task.WhenAll(Commands.ReturnTimer, _election, _following, _leader.SteppingDown).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await _node.Lease.DisposeAsync();
        await _node.Report.DisposeAsync();
        _stopping.Dispose();
        _roles.Dispose();
        _node.Dispose();
    }

    private protected override async Task ReconcileAsync(CancellationToken cancellationToken)
    {
        var began = _node.Intent;
        if (await TryRoundAsync(began.Starting, cancellationToken))
        {
            _node.Intend(i => i.CompleteRound(began));
            await _node.History.WriteAsync(cancellationToken);
        }
    }

    /// <summary>True when the round was complete: the store answered, and the cluster is under management.</summary>
    private async Task<bool> TryRoundAsync(bool starting, CancellationToken cancellationToken)
    {
        var asked = false;
        try
        {
            using var gate = await _node.EnterRoundAsync(cancellationToken);
            if (Interlocked.Exchange(ref _hasLeaderLeft, false) && await ElectAtOnceAsync(cancellationToken))
            {
                return false;
            }

            var status = await _node.ProbeAsync(cancellationToken);
            _node.LastFailure = status.State == NodeState.Running ? null : _node.LastFailure;
            _node.FoundRunning ??= status.PostmasterPid != 0;

            // What was down before this agent came was stopped under nobody's eyes: it may come back later too, when there is a primary to follow.
            if (starting && _node.FoundRunning == false && status.State is NodeState.Stopped or NodeState.Crashed)
            {
                _node.Intend(i => i.Stop());
            }

            if (_node.Intent.StoppedFor is not null)
            {
                await _node.Report.PutAsync(_node.Describe(status), cancellationToken);
                return true;
            }

            if (await _leader.ReleaseAtOnceAsync(status, cancellationToken))
            {
                _node.Wake();
                return true;
            }

            _node.StrandedSince = status.State != NodeState.NotStreaming ? 0 : _node.StrandedSince == 0 ? _node.Time.GetTimestamp() : _node.StrandedSince;
            var refresh = _node.Report.PutAsync(_node.Describe(status), cancellationToken);
            var look = _situation.ReadAsync(status, cancellationToken);
            await Task.WhenAll(refresh, look).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            asked = refresh.IsCompletedSuccessfully;
            await refresh;
            var situation = await look;
            var action = NodeRule.Decide(situation);
            if (action is not (NodeAction.Wait or NodeAction.LeaveAlone) && status.Data != DataDirectoryState.Empty)
            {
                // Ahead of time: a takeover must not wait for a process to start. A guard exits while its data directory is missing.
                _node.Guard.Ensure(cancellationToken);
            }

            if (!await MarkIfDeposedAsync(situation, action, cancellationToken))
            {
                _node.Wake();
                return false;
            }

            await ActAsync(action, situation, cancellationToken);
            _hasActed = true;
            return action != NodeAction.Wait;
        }
        catch (PgClusterException e) when (e.Reason == Reason.InvalidConfiguration)
        {
            Say(NodeLog.NotThisNode, e.Message);
            return false;
        }
        catch (PgClusterException e)
        {
            Failed(e);
            if (starting && !asked)
            {
                await StartStandbyAsync(cancellationToken);
            }

            return false;
        }
    }

    /// <summary>False when another program has started the server since the probe: it has to be stopped before the lease is released.</summary>
    private async Task<bool> MarkIfDeposedAsync(NodeSituation situation, NodeAction action, CancellationToken cancellationToken)
    {
        _isMarkedDeposed = situation.Server.PostmasterPid == 0 && (_isMarkedDeposed || situation.Server.Deposed);
        if (_isMarkedDeposed || !NodeRule.IsDeposed(situation, action, _node.Lease.Enforced))
        {
            return true;
        }

        _isMarkedDeposed = true;
        await _node.MarkDeposedAsync();
        return (await _node.ProbeAsync(cancellationToken)).PostmasterPid == 0;
    }

    /// <summary>Right after the leader has left, by the last probe and without a report: clients wait, and a vote probes anew. False when it takes a whole round to decide.</summary>
    private async Task<bool> ElectAtOnceAsync(CancellationToken cancellationToken)
    {
        if (!_node.Report.IsAlive || _node.Status is not { Role: NodeRole.Standby } status)
        {
            return false;
        }

        var situation = await _situation.ReadAsync(status, cancellationToken);
        if (NodeRule.Decide(situation) != NodeAction.Elect)
        {
            return false;
        }

        await ActAsync(NodeAction.Elect, situation, cancellationToken);
        return true;
    }

    /// <summary>A standby may serve reads while the store is away; a primary may not be started before the store says that it still is the one.</summary>
    private async Task StartStandbyAsync(CancellationToken cancellationToken)
    {
        if (_node is not { WaitsFor: null, Status: { State: NodeState.Stopped or NodeState.Crashed, Role: NodeRole.Standby, Restoring: false } status }
            || _node.Cluster?.IsForeign(status.SystemIdentifier) == true)
        {
            return;
        }

        try
        {
            using var gate = await _node.EnterAsync(cancellationToken);
            await StartWithinTimeoutAsync(cancellationToken);
        }
        catch (PgClusterException e)
        {
            Failed(e);
        }
    }

    /// <summary>A standby may replay for hours before it accepts connections. It continues to, and the rounds continue beside it.</summary>
    private async Task StartWithinTimeoutAsync(CancellationToken cancellationToken)
    {
        using var limit = new TimeLimit(_node.Config.Failover.RestartTimeout, _node.Time, cancellationToken);
        try
        {
            await _node.Server.Process.StartAsync(limit.Token);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            // The next probes report it as Starting.
        }
    }

    /// <summary>What the node's own server failed by is part of its state, until it runs.</summary>
    private void Failed(PgClusterException e)
    {
        _node.LogFailure(e);
        if (e.Reason == Reason.PostgresUnavailable && e.Target == _node.Self.Name)
        {
            _node.LastFailure = NodeContext.InOneLine(e.Message);
        }
    }

    private async Task ActAsync(NodeAction action, NodeSituation situation, CancellationToken cancellationToken)
    {
        switch (action)
        {
            case NodeAction.Start:
                NodeLog.StartingServer(_node.Logger, situation.Server.Role);
                await StartWithinTimeoutAsync(cancellationToken);
                _node.Intend(i => i.Started());
                _node.Wake();
                break;
            case NodeAction.Lead:
                await LeadAsync(situation, cancellationToken);
                break;
            case NodeAction.LeadAgain:
                await _leader.LeadAgainAsync(situation, cancellationToken);
                break;
            case NodeAction.StartRestore:
                await _leader.StartInRoundAsync(null, cancellationToken);
                break;
            case NodeAction.Recover:
                await _leader.RecoverAsync(situation, cancellationToken);
                break;
            case NodeAction.ReleaseLeadership:
                await _node.Lease.ReleaseAsync(
                    situation.Server.Role == NodeRole.Standby ? "PostgreSQL runs as a standby" : "PostgreSQL was stopped", cancellationToken);
                break;
            case NodeAction.FinishTakeover:
                await _promotion.FinishAsync(situation, cancellationToken);
                break;
            case NodeAction.Elect:
                if (_election.IsCompleted)
                {
                    var state = _situation.State!;
                    _election = Task.Run(() => _promotion.ElectAsync(state, _stopping.Token), CancellationToken.None);
                }

                break;
            case NodeAction.Advise:
                await _advice.GiveAsync(situation, cancellationToken);
                break;
            case NodeAction.Publish:
                await _leader.PublishAsync(situation.Server, cancellationToken);
                break;
            case NodeAction.Follow:
                var upstream = _node.LeaderOf(situation);
                _rejoin.NoteStreaming(situation, upstream);
                if (situation.Server.UpstreamAddress != NodeContext.TextOf(upstream) || (upstream.Slot is { } slot && slot != situation.Server.UpstreamSlot))
                {
                    await _node.Server.Replication.FollowAsync(upstream, cancellationToken);
                }
                else if (!_cleanedUp)
                {
                    await _node.Server.StandbySource.CleanUpAfterRejoinAsync(cancellationToken);
                    _cleanedUp = true;
                }

                break;
            case NodeAction.Rejoin:
                // One that is given up leaves the old data directory beside the new one.
                _cleanedUp = false;
                await _rejoin.RunAsync(situation, cancellationToken);
                break;
            case NodeAction.Fence:
                NodeLog.Fencing(_node.Logger, situation.Leader?.Node ?? situation.LastLeader?.Node ?? situation.Decision!.Target);
                await _leader.StepDownAsync("another node leads");
                break;
            case NodeAction.StopDeposed:
                await _leader.StepDownAsync("another program started PostgreSQL after this node had lost the leadership");
                break;
            case NodeAction.StepAside:
                _fitness.SteppedAside();
                await _leader.StepAsideAsync(situation);
                break;
            case NodeAction.FenceOutdated:
                _node.HasRewrittenWal = true;
                await _leader.StepDownAsync(
                    $"PostgreSQL runs at {WalPosition.Of(situation.Server)}, and had flushed up to {situation.LastLeader!.Flushed} before: "
                    + "its data directory has gone back in time");
                break;
            case NodeAction.Abandon:
                var abandoned = await DecisionLog.DecideAsync(
                    _node.Store, situation.Decision!.Id, DecisionState.Abandoned, 0, [], cancellationToken);
                NodeLog.Settled(_node.Logger, abandoned.Id, abandoned.State, NodeAction.None);
                break;
            case NodeAction.LeaveAlone:
                Say(NodeLog.ForeignServer, _node.Describe(situation.Server).Postgres.Evidence);

                // Nor may the guard end it, and whoever is of this cluster can lead.
                await _node.Lease.ReleaseAsync("its server is of another cluster", cancellationToken);
                break;
            case NodeAction.Wait:
                Say(NodeLog.Waiting, _node.WaitsFor!);
                break;
            case NodeAction.None when situation.AwaitsLastLeader:
                Say(NodeLog.AwaitsLastLeader, situation.LastLeader!.Node);
                break;
            case NodeAction.Settle:
                Commands.ArmReturnTimer(situation.Decision!.Id, null, _node.Config.Failover.PauseExpiry);
                break;
        }

        // Taking the leadership has put a new policy on record: the next round, which comes at once, reads it.
        if (action != NodeAction.Lead && situation.Server is { Role: NodeRole.Primary, State: NodeState.Running } && situation.PublishedNode == _node.Self.Name && _node.Lease.IsHeld)
        {
            await _leader.SpeakAsync(situation.Server, _situation.State!.Synchronous, cancellationToken);
            await _redirects.ReconcileAsync(_situation.State, cancellationToken);
            await _slots.ReconcileAsync(situation.Server, null, cancellationToken);
        }
        else if (action == NodeAction.Follow)
        {
            await _slots.ReconcileAsync(situation.Server, situation.LeaderSlots, cancellationToken);
        }
    }

    /// <summary>
    /// Takes the leadership for a server that runs as a primary already. Where it has no guard that server is stopped, unless nobody may take over from it: once another node leads nothing would stop it in time.
    /// </summary>
    private async Task LeadAsync(NodeSituation situation, CancellationToken cancellationToken)
    {
        // No longer than until the next look is due, which may find that another node leads.
        var ensured = _node.Guard.Ensuring;
        await Task.WhenAny(ensured, Task.Delay(_node.Config.Agent.ProbeInterval, _node.Time, cancellationToken));
        if (!ensured.IsCompleted)
        {
            throw new PgClusterException(Reason.StepTimeout, $"{_node.Self.Name} does not lead before its guard has started") { Target = _node.Self.Name };
        }

        if (_node.Guard.Obstacle is { } why && _node.Lease.Enforced && situation.LastLeader is { MayStillRun: false })
        {
            await _leader.StepDownAsync($"it has no guard: {why}");
        }
        else if (await HasSteppedDownSinceAsync(situation.Server, cancellationToken)
            || await _leader.LeadAsync(situation.Server, cancellationToken))
        {
            _node.Wake();
        }
    }

    /// <summary>True when a step-down beside this round has stopped the server that the round found running. One that still runs was started by an operator.</summary>
    private async Task<bool> HasSteppedDownSinceAsync(PostgresStatus probed, CancellationToken cancellationToken)
    {
        if (!_node.Intent.StoppedByAgent || probed.PostmasterPid == 0)
        {
            return false;
        }

        await _leader.SteppingDown;
        if (await _node.ProbeAsync(cancellationToken) is { PostmasterPid: 0 } or { ShuttingDown: true })
        {
            return true;
        }

        _node.Intend(i => i.Started());
        return false;
    }

    /// <summary>Logs something once, until it is something else.</summary>
    private void Say(Action<ILogger, string> log, string what)
    {
        if (IsNews(what))
        {
            log(_node.Logger, what);
        }
    }

    /// <summary>Replicates from a new leader before the next round: commits may be waiting for this standby.</summary>
    private void OnLeader(StoreEvent seen, CancellationToken cancellationToken)
    {
        var leader = LeaderRecord.FromJson(seen.After?.Value);
        if (seen is StoreEvent.Put && leader is { YieldsTo: not null })
        {
            // Nobody else leads yet, and a round would hold the gate just when the order to take over comes.
            return;
        }

        if (seen is StoreEvent.Put)
        {
            _following = Task.WhenAll(_following, _promotion.FollowAtOnceAsync(leader?.Node, cancellationToken));
        }

        Volatile.Write(ref _hasLeaderLeft, seen is StoreEvent.Delete);
        _node.Wake();
    }

    private async Task WatchProcessAsync(CancellationToken cancellationToken)
    {
        while (!cancellationToken.IsCancellationRequested)
        {
            if (_node.Status is { PostmasterPid: > 0 and var postmaster })
            {
                // In this order: what is waited for is never newer than what is held.
                var exit = _node.Server.Process.WaitForExitAsync(cancellationToken);
                using var listeners = _node.Server.Process.HoldListeners();
                await exit;

                // Before anything is looked at: each moment until clients wait, one more of them fails. A promotion may restart its standby.
                var pause = _node.Lease is { IsHeld: true, Term: { } term } && !_node.Intent.ExpectsEndOf(postmaster) && _node.Status?.Role != NodeRole.Standby
                    ? _leader.Pause.Begin(term, postmaster)
                    : null;
                _node.Wake();
                if (pause is not null)
                {
                    // A pooler that is refused before its pause is there refuses its clients in turn. Nobody waits for the end of any other server.
                    await pause.StandsAsync().WaitAsync(HoldAtMost, _node.Time, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                }
            }

            await Task.Delay(_node.Config.Agent.ProbeInterval, _node.Time, cancellationToken);
        }
    }
}
