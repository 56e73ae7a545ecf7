using PgCluster.Engine.Leadership;
using PgCluster.Engine.Replication;

namespace PgCluster.Engine.Node;

/// <summary>The requests that an agent serves: status queries, votes, and commands from the holder of the cluster lock.</summary>
internal sealed class NodeCommands : AgentCommands, INodeAgent
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100);

    private readonly NodeContext _node;
    private readonly NodeLeader _leader;
    private readonly ServerStart _start;
    private readonly NodeVoter _voter;
    private readonly NodePromotion _promotion;
    private readonly NodeFailsafe _failsafe;
    private readonly NodeRejoin _rejoin;
    private readonly RoleLoop _roles;
    private readonly CancellationToken _stopping;
    private Task _returnTimer = Task.CompletedTask;

    internal NodeCommands(
        NodeContext node, NodeLeader leader, ServerStart start, NodeVoter voter, NodePromotion promotion, NodeFailsafe failsafe,
        NodeRejoin rejoin, RoleLoop roles, CancellationToken stopping)
        : base(node)
    {
        _node = node;
        _leader = leader;
        _start = start;
        _voter = voter;
        _promotion = promotion;
        _failsafe = failsafe;
        _rejoin = rejoin;
        _roles = roles;
        _stopping = stopping;
    }

    /// <summary>The timer that starts the server again if the operation that stopped it never finishes.</summary>
    internal Task ReturnTimer => _returnTimer;

    /// <summary>
    /// The nodes at the other site. Their WAL senders are terminated before a shutdown, because they would delay it for wal_sender_timeout
    /// if the link between the sites is down.
    /// </summary>
    private IEnumerable<string> RemoteNodes => _node.Others.Except(_node.SitePeers);

    /// <summary>
    /// Waits until no operation has the server stopped. An abandoned operation is resolved first. The timer of an operation that is already
    /// resolved is not awaited.
    /// </summary>
    internal async Task UntilSettledAsync()
    {
        while (_node.Intent.StoppedFor is not null && !_returnTimer.IsCompleted)
        {
            await _returnTimer.EndsWithinAsync(PollInterval, _node.Time);
        }
    }

    public override async Task<NodeReport> GetStatusAsync(CancellationToken cancellationToken) =>
        _node.Describe(await _node.ProbeAsync(cancellationToken));

    public async Task<PostgresShutdown> StopPrimaryAsync(
        OperationToken operation, string target, TimeSpan expiry, CancellationToken cancellationToken)
    {
        using var gate = await _node.Jobs.EnterIdleAsync(cancellationToken);
        var probe = _node.Server.ProbeAsync(cancellationToken);
        var successor = _node.ReportOfAsync(target, cancellationToken);
        await Task.WhenAll(VerifyAsync(operation, cancellationToken), probe, successor);
        var status = await probe;
        if (status is not { Role: NodeRole.Primary, State: NodeState.Running })
        {
            throw new PgClusterException(
                Reason.PlanStale, $"{Name} is not a running primary (role {status.Role}, state {status.State})") { Target = Name };
        }

        // A fast shutdown waits only for connected standbys. Without this check, a target that has just disconnected would be noticed only
        // after the primary is down, while clients wait.
        if (status.Standbys.FirstOrDefault(s => s.Name == target) is not { State: "streaming" })
        {
            throw new PgClusterException(Reason.NoEligibleCandidate, $"{target} is no longer streaming from {Name}") { Target = target };
        }

        // The shutdown mode depends on whether the target can archive the remaining WAL, and on whether only nodes stream from here.
        var mode = ArchiveRule.StopFor(
            status, (await successor)?.Postgres, status.Standbys.All(s => _node.Config.Nodes.Any(n => n.Name == s.Name)));
        NodeLog.Stopping(_node.Logger, operation.Id, target, expiry.TotalSeconds);
        ArmReturnTimer(operation.Id, status.PostmasterPid, expiry);

        await TerminateWalSendersAsync(status, [.. LaggingNodes(status, target), .. RemoteNodes.Except([target])], cancellationToken);
        var shutdown = await _node.Server.Process.StopAsync(mode, cancellationToken);
        await _node.MarkDeposedAsync();

        // This node keeps the lease until the target acquires it, so that no other node is elected in between.
        if (shutdown.Clean && !await _node.Lease.YieldAsync(operation.Id, shutdown.CheckpointLsn, cancellationToken))
        {
            throw new PgClusterException(Reason.LockLost, $"{Name} no longer holds the leader lease") { Target = Name };
        }

        return shutdown;
    }

    /// <summary>
    /// See <see cref="INodeAgent.RestartPrimaryAsync"/>. The lock is not required, because an operation that has lost it must be undone
    /// too.
    /// </summary>
    public async Task RestartPrimaryAsync(OperationToken operation, CancellationToken cancellationToken)
    {
        (NodeAction Action, RunningJob Job) settling;
        using (await _node.Jobs.EnterIdleAsync(cancellationToken))
        {
            settling = await BeginSettleAsync(operation.Id, cancellationToken);
        }

        await settling.Job.CompleteAsync();
        if (settling.Action != NodeAction.Start)
        {
            throw new PgClusterException(
                Reason.PlanStale,
                $"operation {operation.Id} has already promoted its target, so {Name} was started as a standby") { Target = Name };
        }
    }

    public Task<NodeReport> VoteAsync(CancellationToken cancellationToken) => _voter.VoteAsync(cancellationToken);

    public Task PromiseAsync(PromiseRequest request, CancellationToken cancellationToken)
    {
        _failsafe.Promise(request);
        return Task.CompletedTask;
    }

    public async Task<ArchivedWal> FetchArchivedWalAsync(OperationToken operation, CancellationToken cancellationToken)
    {
        using var gate = await _node.Jobs.EnterIdleAsync(cancellationToken);
        await VerifyAsync(operation, cancellationToken);

        // The vote is used only to detach the standby from its upstream.
        await _voter.VoteWithGateAsync(cancellationToken);
        var fetched = await _node.Server.Replication.FetchArchivedWalAsync(cancellationToken);

        // WaitForReplayAsync waits until replay is past a position. Replay ends exactly at End, so the position is one byte earlier.
        await WaitForReplayAsync(operation, new(fetched.End.Value - 1), cancellationToken);
        return fetched;
    }

    public Task<Promotion> PromoteAsync(OperationToken operation, CancellationToken cancellationToken) =>
        _promotion.PromoteForAsync(operation, cancellationToken);

    public async Task FollowAsync(OperationToken operation, UpstreamAddress upstream, CancellationToken cancellationToken)
    {
        upstream = _node.Known(upstream);
        int timeline;
        using (await _node.Jobs.EnterIdleAsync(cancellationToken))
        {
            await VerifyAsync(operation, cancellationToken);
            timeline = await TimelineOfAsync(operation, upstream, cancellationToken);
            if (_node.Intent.StoppedFor is not null)
            {
                await FinishStopAsync(cancellationToken);
            }
            else if (await IsKeptStoppedAsync(cancellationToken))
            {
                return;
            }

            // Do not use the caller's token: if the caller dies now, the server must not be left configured as a standby but down. The
            // return timer stays armed until this is done.
            using var followLimit = new CancellationTokenSource(_node.Config.Failover.FollowTimeout, _node.Time);
            await _node.Server.Replication.FollowAsync(await WithSlotAsync(upstream, followLimit.Token), followLimit.Token);
            _node.Intend(i => i.Settle());
            await _node.Lease.ReleaseAsync($"{Name} is now a standby of {upstream.Name}", cancellationToken);
        }

        await UntilStreamingAsync(upstream, timeline, cancellationToken);
    }

    public async Task<NodeSurvey> SurveyAsync(IReadOnlyList<UpstreamAddress> others, CancellationToken cancellationToken) =>
        await _node.Server.Setup.SurveyAsync(
            [.. others.Select(o => _node.Known(o))], cancellationToken) with { AgentVersion = _node.Version };

    public async Task AdoptAsync(
        OperationToken operation, string systemIdentifier, UpstreamAddress upstream, CancellationToken cancellationToken)
    {
        upstream = _node.Known(upstream);
        using (await _node.Jobs.EnterIdleAsync(cancellationToken))
        {
            await VerifyLockAsync(operation, cancellationToken);
            var status = await _node.Server.ProbeAsync(cancellationToken);
            if (status.SystemIdentifier != systemIdentifier)
            {
                throw new PgClusterException(
                    Reason.ForeignServer,
                    $"PostgreSQL on {Name} has system identifier {status.SystemIdentifier}, not {systemIdentifier}") { Target = Name };
            }

            if (status is not { Role: NodeRole.Standby, State: NodeState.Running })
            {
                throw new PgClusterException(
                    Reason.PlanStale,
                    $"{Name} is not a running standby (role {status.Role}, state {status.State}): {status.Evidence}") { Target = Name };
            }

            await _node.Server.Replication.FollowAsync(upstream, cancellationToken);
        }

        await UntilStreamingAsync(upstream, 0, cancellationToken);
    }

    public async Task<string> MakeServerAsync(OperationToken operation, string locale, string encoding, CancellationToken cancellationToken)
    {
        using var gate = await _node.Jobs.EnterIdleAsync(cancellationToken);
        await VerifyLockAsync(operation, cancellationToken);
        await RefuseIfKnownAsync(cancellationToken);
        return await _node.Server.Setup.MakeNewAsync(
            NewServerOrder.For(_node.Config, _node.Self, operation.Id, locale, encoding), cancellationToken);
    }

    public async Task BeginServerAsync(OperationToken operation, CancellationToken cancellationToken)
    {
        using var gate = await _node.Jobs.EnterIdleAsync(cancellationToken);
        await VerifyLockAsync(operation, cancellationToken);
        await RefuseIfKnownAsync(cancellationToken);
        await _node.Server.Setup.PlaceNewAsync(operation.Id, cancellationToken);

        // The server is down because it has never been started, not because an operator stopped it.
        _node.Intend(i => i.Stop());
        _node.Wake();
    }

    public async Task<bool> DiscardServerAsync(OperationToken operation, CancellationToken cancellationToken)
    {
        using var gate = await _node.Jobs.EnterIdleAsync(cancellationToken);
        return await _node.Server.Setup.DiscardNewAsync(operation.Id, cancellationToken);
    }

    /// <summary>
    /// True if Stop-PgClusterNode has stopped this server. A client of an older version sends FollowAsync to such a node too, and that
    /// request must not start the server.
    /// </summary>
    private async Task<bool> IsKeptStoppedAsync(CancellationToken cancellationToken) => _node.Status is null or { PostmasterPid: 0 }
        && (await NodeSuspensions.ReadAsync(_node.Store, cancellationToken)).GetValueOrDefault(Name)?.KeepsStopped == true;

    /// <summary>
    /// The nodes other than the target whose WAL sender has more than 128 KiB left to send. Such a sender is terminated before the
    /// shutdown, because the shutdown checkpoint waits until it has written all WAL to its socket, whose buffer may be full.
    /// </summary>
    private string[] LaggingNodes(PostgresStatus status, string target) =>
    [
        .. status.Standbys.Where(s => s.Name != target && s.SentLsn?.BytesBehind(status.Lsn ?? Lsn.Zero) > 128 << 10)
            .Select(s => s.Name).Intersect(_node.Config.Nodes.Select(n => n.Name)),
    ];

    /// <summary>
    /// Terminates the WAL senders of these standbys and of base backups. The query is skipped if there are no such standbys, and every
    /// sender serves a node's ordinary replication.
    /// </summary>
    private Task TerminateWalSendersAsync(PostgresStatus status, string[] standbys, CancellationToken cancellationToken)
    {
        if (standbys.Length > 0 || status.Standbys.Any(s => s.State == "backup" || _node.Config.Nodes.All(n => n.Name != s.Name)))
        {
            return _node.Server.Queries.TerminateWalSendersAsync(standbys, cancellationToken);
        }

        return Task.CompletedTask;
    }

    /// <summary>Throws unless the cluster is new, that is, etcd has no record of it or of a leader.</summary>
    private async Task RefuseIfKnownAsync(CancellationToken cancellationToken)
    {
        var state = await ClusterState.ReadAsync(_node.Store, _node.Config, cancellationToken);
        if ((state[StoreKeys.Cluster] ?? state[StoreKeys.Leader] ?? state[StoreKeys.LastLeader]) is { } found)
        {
            throw new PgClusterException(
                Reason.PlanStale, $"cluster {_node.Config.Name} already exists: etcd contains the key {found.Key}") { Target = Name };
        }
    }

    private async Task UntilStreamingAsync(UpstreamAddress upstream, int timeline, CancellationToken cancellationToken)
    {
        while (true)
        {
            _node.Status = await _node.Server.ProbeAsync(cancellationToken);
            if (_node.Status.IsReplayingDelayed || CascadeRule.Follows(_node.Config, Name, _node.Status, upstream.Name, timeline))
            {
                _node.Wake();
                return;
            }

            if (_node.Status.IsDown)
            {
                throw new PgClusterException(
                    Reason.PostgresUnavailable,
                    $"PostgreSQL on {Name} stopped after it was started as a standby of {upstream.Name}: {_node.Status.Evidence}")
                {
                    Target = Name
                };
            }

            await Task.Delay(TimeSpan.FromMilliseconds(10), _node.Time, cancellationToken);
        }
    }

    public override Task<RejoinInspection> InspectRejoinAsync(UpstreamAddress upstream, CancellationToken cancellationToken) =>
        _rejoin.InspectAsync(_node.Known(upstream), cancellationToken);

    public override async Task<RejoinOutcome> RejoinAsync(
        OperationToken operation, UpstreamAddress upstream, RejoinOrder order, CancellationToken cancellationToken)
    {
        Task<RejoinOutcome> job;
        using (await _node.Jobs.EnterIdleAsync(cancellationToken))
        {
            await VerifyLockAsync(operation, cancellationToken);
            _node.Standing.ThrowIfReserved();

            // Data of another cluster may be replaced only by a base backup that an operator has explicitly requested.
            if (order.Request != RepairMethod.Clone)
            {
                _node.Standing.ThrowIfUnmanaged(_node.Status);
            }

            job = await _rejoin.BeginAsync(await WithSlotAsync(_node.Known(upstream), cancellationToken), order, cancellationToken);
        }

        return await job;
    }

    public async Task RestartServerAsync(OperationToken operation, CancellationToken cancellationToken)
    {
        var job = await BeginRestartAsync(operation, cancellationToken);
        var timeout = _node.Config.Failover.RestartTimeout;

        // WhenAny waits without throwing at the timeout. The result of Ended is the job's error, or null after a successful start.
        await Task.WhenAny(job.Ended.WaitAsync(timeout, _node.Time, CancellationToken.None));
        var failure = job.Ended.IsCompleted
            ? (await job.Ended)?.Message
            : $"PostgreSQL is still starting after {DurationText.Format(timeout)} (failover.restart_timeout)";
        if (failure is not null)
        {
            throw new PgClusterException(Reason.PostgresUnavailable, $"could not restart {Name}: {failure}") { Target = Name };
        }

        _node.Status = await _node.Server.ProbeAsync(CancellationToken.None);
    }

    private async Task<RunningJob> BeginRestartAsync(OperationToken operation, CancellationToken cancellationToken)
    {
        using var gate = await _node.Jobs.EnterIdleAsync(cancellationToken);
        await VerifyAsync(operation, cancellationToken);
        var status = await _node.Server.ProbeAsync(cancellationToken);
        var isPrimary = status.Role == NodeRole.Primary;
        if (status.State is not (NodeState.Running or NodeState.NotStreaming) || (isPrimary && !_node.Lease.IsHeld))
        {
            throw new PgClusterException(
                Reason.PlanStale,
                $"cannot restart {Name} (role {status.Role}, "
                + $"state {status.State}{(isPrimary && !_node.Lease.IsHeld ? ", no leader lease" : "")}): "
                + status.Evidence)
                {
                    Target = Name
                };
        }

        // Do not use the caller's token from here on: once the server is told to stop, it must be started again.
        await _node.Jobs.CancelAsync("an operator requested a restart");
        await TerminateWalSendersAsync(status, [.. RemoteNodes], CancellationToken.None);
        NodeLog.Restarting(_node.Logger, operation.Id, status.Role);
        _node.Intend(i => i.Restart(status.PostmasterPid));
        await FastShutdown.OrImmediateAsync(_node, _node.Config.Failover.MigrateTimeout);
        return isPrimary ? _leader.StartAfterRestart() : _start.AsStandby(CancellationToken.None);
    }

    public async Task StartServerAsync(CancellationToken cancellationToken)
    {
        using var gate = await _node.EnterAsync(cancellationToken);
        var isIdle = _node.Jobs.Current is null && _node.Intent.StoppedFor is null;
        var status = await _node.Server.ProbeAsync(cancellationToken);

        // Data that a restore or an upgrade has made obsolete is no reason to refuse, because the agent reinitializes such a node. A null
        // status skips the checks of the data.
        _node.Standing.ThrowIfUnmanaged(_node.Lineage.Judge(status) == Ancestry.Replaced ? null : status);
        if (isIdle && status.PostmasterPid == 0)
        {
            _node.Intend(i => i.Stop());
            _node.Rejoin.ForgetFailure();
            _node.Wake();
        }
    }

    public async Task StopServerAsync(OperationToken operation, CancellationToken cancellationToken)
    {
        using var gate = await _node.Jobs.EnterIdleAsync(cancellationToken);
        await VerifyAsync(operation, cancellationToken);
        if ((await _node.Server.ProbeAsync(cancellationToken)).Role != NodeRole.Standby || _node.Lease.IsHeld)
        {
            throw new PgClusterException(Reason.PlanStale, $"{Name} is no longer a standby") { Target = Name };
        }

        await _node.Jobs.CancelAsync("an operator requested a shutdown");

        // This clears StoppedByAgent, so that the following shutdown counts as an operator's and the server stays down.
        _node.Intend(i => i.Started());

        // An immediate shutdown would count as a crash, after which the agent starts the server.
        await _node.Server.Process.StopAsync(ShutdownMode.Fast, cancellationToken);
        _node.Wake();
    }

    public Task CancelJobAsync(string id, string actor, CancellationToken cancellationToken) =>
        _node.Jobs.CancelForOperatorAsync(id, actor, cancellationToken);

    public Task<RolePlan> AdjustRolesAsync(RoleAdjustmentRequest request, CancellationToken cancellationToken) =>
        _roles.AdjustAsync(request, cancellationToken);

    /// <summary>
    /// Records that the operation has the server stopped, and starts the <see cref="ReturnTimer"/>. The postmaster is null if the operation
    /// had already stopped the server before this agent started.
    /// </summary>
    internal void ArmReturnTimer(string operationId, int? postmaster, TimeSpan expiry)
    {
        _node.Intend(i => i.StopFor(operationId, postmaster));
        _returnTimer = Task.Run(() => ReturnAfterAsync(operationId, expiry, _stopping), CancellationToken.None);
    }

    /// <summary>
    /// Starts the server again if the operation that stopped it has not finished by its expiry. It acts only on that operation, not on a
    /// later one.
    /// </summary>
    private async Task ReturnAfterAsync(string operationId, TimeSpan expiry, CancellationToken cancellationToken)
    {
        // The wait ends before the expiry if the target is promoted or the operation is resolved. Unwrap passes on a cancellation.
        await Task.WhenAny(Task.Delay(expiry, _node.Time, cancellationToken), UntilReplacedAsync(operationId, cancellationToken)).Unwrap();
        while (_node.Intent.StoppedFor == operationId)
        {
            try
            {
                RunningJob job;
                using (await _node.Jobs.EnterIdleAsync(cancellationToken))
                {
                    if (_node.Intent.StoppedFor != operationId)
                    {
                        return;
                    }

                    NodeLog.Expired(_node.Logger, operationId);
                    (_, job) = await BeginSettleAsync(operationId, cancellationToken);
                }

                await job.CompleteAsync();
            }
            catch (PgClusterException e) when (e.Reason == Reason.PlanStale)
            {
                // A later operation has begun. Treat the stopped server as if the agent had just started.
                _node.Intend(i => i.GiveUp(operationId));
                _node.Wake();
            }
            catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
            {
                // The lease was lost while the server was starting. The next attempt decides again.
                await Task.Delay(_node.Config.Agent.KeyRetryInterval, _node.Time, cancellationToken);
            }
            catch (PgClusterException e)
            {
                _node.LogFailure(e);
                await Task.Delay(_node.Config.Agent.KeyRetryInterval, _node.Time, cancellationToken);
            }
#pragma warning disable CA1031 // For example a full disk. Keep retrying: until the operation is resolved, this agent only reports.
            catch (Exception e) when (!cancellationToken.IsCancellationRequested)
#pragma warning restore CA1031
            {
                NodeLog.Defect(_node.Logger, e);
                await Task.Delay(_node.Config.Agent.KeyRetryInterval, _node.Time, cancellationToken);
            }
        }
    }

    /// <summary>
    /// Returns shortly after the operation has promoted its target. If the operation then stalls because that target is lost, the next
    /// primary needs this standby.
    /// </summary>
    private async Task UntilReplacedAsync(string operationId, CancellationToken cancellationToken)
    {
        // The loop returns one interval after it has seen the promotion, which leaves the operation time to repoint this node itself.
        for (var isPromoted = false; ;)
        {
            await Task.Delay(_node.Config.Agent.ProbeInterval, _node.Time, cancellationToken);
            if (isPromoted || _node.Intent.StoppedFor != operationId)
            {
                return;
            }

            try
            {
                isPromoted = await _node.Store.GetOperationAsync(cancellationToken) is { State: DecisionState.Promoted } decision
                    && decision.Id == operationId;
            }
            catch (PgClusterException)
            {
                // The rounds report an unavailable etcd.
            }
        }
    }

    /// <summary>
    /// Resolves an operation that stopped this server. If the operation is abandoned, the server starts as the primary again. If the target
    /// was promoted, it starts as a standby of the target.
    /// </summary>
    private async Task<(NodeAction Action, RunningJob Job)> BeginSettleAsync(string operationId, CancellationToken cancellationToken)
    {
        // The first decision in etcd is final. If the target has won it, this attempt to abandon the operation returns Promoted.
        var decision = await DecisionLog.DecideAsync(_node.Store, operationId, DecisionState.Abandoned, 0, [], cancellationToken);
        var action = decision.State == DecisionState.Promoted && decision.Target != Name ? NodeAction.Follow : NodeAction.Start;
        NodeLog.Settled(_node.Logger, operationId, decision.State, action);
        var status = await FinishStopAsync(cancellationToken);
        if (action == NodeAction.Start)
        {
            // StopPrimaryAsync has offered the lease to the operation's target with YieldAsync. Yielding to null withdraws that offer, so
            // that the target can no longer acquire the lease. If this node has lost the lease meanwhile, it acquires a new one.
            var hasKeptLease = _node.Lease.IsHeld && await _node.Lease.YieldAsync(null, null, cancellationToken);
            if (!hasKeptLease && !await _leader.LeadAsync(status, cancellationToken))
            {
                throw new PgClusterException(
                    Reason.PlanStale, $"operation {operationId} was abandoned, but {Name} is no longer the leader") { Target = Name };
            }

            // If etcd was restored to an older state, the record of the target's promotion may be gone, and the operation would only seem
            // abandoned. The main loop then decides, and starts the server only when every node has responded.
            if (_node.Records.IsOutdated)
            {
                throw new PgClusterException(Reason.PlanStale, $"etcd has reverted during operation {operationId}") { Target = Name };
            }

            return (action, Begin(null, _node.Server.Process.StartAsync, _node.Lease.Token));
        }

        return (action, Begin(decision.Target, FollowTargetAsync, cancellationToken));

        async Task FollowTargetAsync(CancellationToken token)
        {
            await _node.Server.Replication.FollowAsync(await WithSlotAsync(_node.UpstreamOf(decision.Target), token), token);
            await _node.Lease.ReleaseAsync($"{Name} is now a standby of {decision.Target}", token);
        }

        RunningJob Begin(string? upstream, Func<CancellationToken, Task> start, CancellationToken limit) =>
            _node.Jobs.Start(JobKinds.Start, upstream, async (job, token) =>
            {
                await start(token);
                _node.Jobs.NoteStarted(job);
                _node.Intend(i => i.Settle());
            }, limit);
    }

    /// <summary>
    /// Finishes an operation's shutdown. The operation does not wait for the postmaster to exit, and that postmaster never accepts
    /// connections again. Returns the status from before this call.
    /// </summary>
    private async Task<PostgresStatus> FinishStopAsync(CancellationToken cancellationToken)
    {
        var status = await _node.Server.ProbeAsync(cancellationToken);

        // Also stop a deposed server that another program has started. No round does that during an operation.
        if (status.PostmasterPid != 0 && (status.Deposed || status.PostmasterPid == _node.Intent.StoppedPostmaster))
        {
            await FastShutdown.OrImmediateAsync(_node, new LeaderTiming(_node.Config.Leader.Ttl).CleanStopTimeout);
        }

        return status;
    }

    /// <summary>Adds the replication slot through which this node should stream from that upstream.</summary>
    private async Task<UpstreamAddress> WithSlotAsync(UpstreamAddress upstream, CancellationToken cancellationToken)
    {
        var status = _node.Status ?? await _node.Server.ProbeAsync(cancellationToken);
        var slots = (await _node.ReportOfAsync(upstream.Name, cancellationToken))?.Postgres.Slots ?? [];
        return upstream with { Slot = SlotRule.ToStreamThrough(_node.Config, Name, status, slots) };
    }

    /// <summary>
    /// The timeline that a standby of <paramref name="upstream"/> must reach; 0 if this operation did not promote the upstream. Streaming
    /// alone is not enough: a standby first streams the old timeline to its end, and then reconnects.
    /// </summary>
    private async Task<int> TimelineOfAsync(OperationToken operation, UpstreamAddress upstream, CancellationToken cancellationToken) =>
        await _node.Store.GetOperationAsync(cancellationToken) is { State: DecisionState.Promoted } decision
            && decision.Id == operation.Id && decision.Target == upstream.Name ? decision.Timeline : 0;

    private protected override async Task VerifyAsync(OperationToken operation, CancellationToken cancellationToken)
    {
        await VerifyLockAsync(operation, cancellationToken);
        _node.Standing.ThrowIfUnmanaged(_node.Status);
    }
}
