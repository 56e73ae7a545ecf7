using PgCluster.Engine.Node;

namespace PgCluster.Engine.Leadership;

/// <summary>
/// The automatic failover, from the loss of the primary until the poolers are resumed.
/// <code>
/// old primary    1 pause     2 stop the server, release the lease         (or start it in place, and resume)
///                            or the standbys revoke the lease (LeaseRevocation)
/// each standby   3 pause, if the leader is silent      4 hold an election
/// winner         5 pause     6 acquire the lease  7 promote, publish      8 resume
/// the others     replicate from the winner as soon as it has the lease (LeaderWatch)
/// </code>
/// No other class changes the <see cref="FailoverState"/>, from which the pause of the poolers follows.
/// </summary>
internal sealed class AutomaticFailover
{
    // A pooler on a failed host never responds, and the next election must not wait for it.
    private static readonly TimeSpan AbortResumeTimeout = TimeSpan.FromMilliseconds(250);

    // A hung server will not shut down. This is the time for the pause to reach the poolers.
    private static readonly TimeSpan HungStopTimeout = TimeSpan.FromMilliseconds(100);

    private readonly NodeContext _node;
    private readonly NodeStepDown _stepDown;
    private readonly PrimaryRecovery _recovery;
    private readonly NodeElection _election;
    private readonly NodePromotion _promotion;
    private readonly FailoverPause _pause;
    private Task _electing = Task.CompletedTask;
    private Task _discarding = Task.CompletedTask;

    // The etcd lease for the election that the current round may begin. Only that round uses this field.
    private EarlyLease? _prepared;

    public AutomaticFailover(
        NodeContext node, NodeStepDown stepDown, ServerStart start, PrimaryRecovery recovery, NodeElection election,
        NodePromotion promotion)
    {
        _node = node;
        _stepDown = stepDown;
        _recovery = recovery;
        _election = election;
        _promotion = promotion;
        _pause = new FailoverPause(node.Contacts, node.Config, node.Self, node.Time);
        node.Lease.OnLost = OnLeaseLost;
        start.OnPrimaryStartEnded = succeeded => _pause.Apply(s => s.StartEnded(succeeded));
    }

    /// <summary>The election or step-down that is running in the background.</summary>
    public Task Unfinished => Task.WhenAll(_electing, _discarding, _stepDown.Unfinished);

    /// <summary>True if nothing is running in the background, not even a resume.</summary>
    public bool IsAtRest => Unfinished.IsCompleted && _pause.Resuming.IsCompleted;

    // The old primary.

    /// <summary>
    /// Step 1, before any probe, because clients get errors until the poolers are paused. Completes when they are paused.
    /// </summary>
    public Task OnPostmasterExit(int postmaster)
    {
        // The exit of a standby's postmaster is not a crash of the primary: a promotion may restart the standby.
        var isCrash = !_node.Intent.ExpectsExitOf(postmaster) && _node.Status?.Role != NodeRole.Standby;
        if (isCrash && _node.Lease is { IsHeld: true, Term: { } term })
        {
            return _pause.Apply(s => s.PostmasterExited(term, postmaster));
        }

        return Task.CompletedTask;
    }

    /// <summary>
    /// Steps 1 and 2 directly after a probe. It skips reading etcd, which has no news for a leader that holds its lease. Returns false,
    /// without doing anything, if the decision needs a full round.
    /// </summary>
    public async Task<bool> TryReleaseAfterCrashAsync(PostgresStatus server, CancellationToken cancellationToken)
    {
        if (!_recovery.ReleasesAtOnce(server))
        {
            return false;
        }

        PrimaryFoundDown();
        var what = server.State == NodeState.Crashed ? "PostgreSQL exited unexpectedly" : "a PostgreSQL process crashed";
        await _stepDown.KillAndReleaseAsync($"{what}: {server.Evidence}", cancellationToken);
        return true;
    }

    /// <summary>
    /// Steps 1 and 2 for <see cref="NodeAction.Recover"/>: either fail over to a standby, or restart the server in place.
    /// </summary>
    public async Task RecoverAsync(NodeSituation situation, CancellationToken cancellationToken)
    {
        if (!await _recovery.EnsureLeaseAsync(situation.Server, cancellationToken))
        {
            return;
        }

        PrimaryFoundDown();
        if (_recovery.ReleasesLeadership(await _node.Store.GetSynchronousAsync(cancellationToken)))
        {
            await _stepDown.KillAndReleaseAsync($"PostgreSQL exited unexpectedly: {situation.Server.Evidence}", cancellationToken);
        }
        else
        {
            await _recovery.RestartInPlaceAsync(situation, cancellationToken);
        }
    }

    /// <summary>
    /// Steps 1 and 2 for <see cref="NodeAction.StepAside"/>: the server cannot serve clients, and a standby can replace it.
    /// </summary>
    public Task StepAsideAsync(NodeSituation situation, bool isHung)
    {
        if (situation.IsBeingFenced)
        {
            // The operation pauses and resumes the poolers itself.
            return _stepDown.RunAsync($"an operator requested a forced failover: {situation.Server.Evidence}");
        }

        _ = _pause.Apply(s => s.StepDown(_node.Lease.Term!));
        return _stepDown.RunAsync(situation.Unfit!, isHung ? HungStopTimeout : null);
    }

    /// <summary>Steps 1 and 2 when the node shuts down. A node that is not the leader only stops its server.</summary>
    public Task ShutDownAsync(string why)
    {
        if (_node.Lease is { IsHeld: true, Enforced: true, Term: { } term })
        {
            _ = _pause.Apply(s => s.StepDown(term));
        }

        return _stepDown.ShutDownAsync(why);
    }

    /// <summary>Resumes the poolers when this node is serving as the leader again and no failover is needed.</summary>
    public void OnPrimaryServes(PostgresStatus server) => _ = _pause.Apply(s => s.PrimaryServes(server.PostmasterPid));

    /// <summary>
    /// Step 8 for an old primary that learns of its replacement late. The new leader could not reach the poolers that this node has paused.
    /// </summary>
    public void OnSuccessorServes(string successor) => _ = _pause.Apply(s => s.SuccessorServes(successor));

    /// <summary>
    /// Steps 1 and 2 when the lease cannot be renewed. The pause matters: if only etcd is unreachable, clients still connect to this node.
    /// </summary>
    private void OnLeaseLost(string term, string why)
    {
        _ = _pause.Apply(s => s.StepDown(term));
        _stepDown.Begin(why, term);
    }

    private void PrimaryFoundDown() => _ = _pause.Apply(s => _node.Lease.Term is { } term ? s.PrimaryFoundDown(term) : s);

    // The standbys.

    /// <summary>
    /// Step 3, called in each round while another node is the leader. Clients that lost their connection with the leader's host then
    /// reconnect to a paused pooler and wait. The parameters are those of <see cref="FailoverState.OtherLeads"/>.
    /// </summary>
    public void OnOtherLeader(LeaderRecord leader, TimeSpan? suspected, TimeSpan? killed, bool mayBeReplaced)
    {
        var enteredPhase = ApplySuspicion(leader, s => s.OtherLeads(leader, suspected, killed, mayBeReplaced));
        if (enteredPhase == FailoverPhase.LeaderSilent)
        {
            _ = AskServerAsync();
        }

        async Task AskServerAsync()
        {
            var timeout = new LeaderTiming(_node.Config.Leader.Ttl).CleanStopTimeout;
            if (!await _node.PostgresAnswersAsync(leader.Node, timeout, CancellationToken.None))
            {
                ApplySuspicion(leader, s => s.LeaderDidNotAnswer(leader.Term));
            }
        }
    }

    /// <summary>
    /// Requests the winner's etcd lease as soon as the leader key is deleted, so that etcd grants it during the round's read. Call
    /// <see cref="DiscardPreparation"/> at the end of that round.
    /// </summary>
    public void PrepareElection(CancellationToken cancellationToken)
    {
        if (_electing.IsCompleted && !_node.IsRemote)
        {
            _prepared = _node.Lease.RequestEarly(cancellationToken);
        }
    }

    /// <summary>Revokes the prepared lease in the background, unless an election has begun with it.</summary>
    public void DiscardPreparation()
    {
        if (_prepared is { } unused)
        {
            _prepared = null;
            _discarding = Task.WhenAll(_discarding, unused.DisposeAsync().AsTask());
        }
    }

    /// <summary>
    /// Steps 4 to 8 for <see cref="NodeAction.Elect"/>. They run in the background, because this node's own vote needs the gate.
    /// </summary>
    /// <param name="state">The etcd state that the round has just read.</param>
    public void BeginElection(ClusterState state, CancellationToken cancellationToken)
    {
        if (_electing.IsCompleted)
        {
            var prepared = Interlocked.Exchange(ref _prepared, null);
            _electing = ElectAsync(state, prepared, cancellationToken);
        }
    }

    /// <summary>
    /// Steps 7 and 8 for <see cref="NodeAction.FinishPromotion"/>: the previous agent process won the election, but exited before the
    /// promotion.
    /// </summary>
    public async Task FinishAsync(NodeSituation situation, CancellationToken cancellationToken)
    {
        if (await _promotion.FinishAsync(situation, cancellationToken))
        {
            // If this agent had to acquire the lease again, the term has changed. Resume the pause that belongs to the earlier term.
            if (situation.Leader is { } before && before.Term != _node.Lease.Term)
            {
                _ = _pause.Apply(s => s.PromotionDone(before.Term));
            }

            _node.Wake();
        }
    }

    private async Task ElectAsync(ClusterState state, EarlyLease? prepared, CancellationToken cancellationToken)
    {
        try
        {
            // Clients are waiting and a lease grant is an etcd write, so etcd grants the lease while the nodes vote.
            await using var lease = prepared ?? _node.Lease.RequestEarly(cancellationToken);
            if (await _election.OpenAsync(state, cancellationToken) is not { } ballot)
            {
                return;
            }

            var report = new FailoverReport(_node, ballot);
            var wins = await _election.WinsAsync(ballot, report.Began, cancellationToken);
            if (wins && !await PromoteWinnerAsync(ballot, lease, report, cancellationToken))
            {
                await _election.AfterMissedLeaseAsync(ballot, cancellationToken);
            }
        }
        catch (PgClusterException e)
        {
            _node.LogFailure(e);
        }
        catch (OperationCanceledException)
        {
            // The agent is stopping, or the lease was lost while it was being acquired.
        }
#pragma warning disable CA1031 // The next round holds another election.
        catch (Exception e)
#pragma warning restore CA1031
        {
            _node.LogUnexpectedError(e);
        }

        _node.Wake();
    }

    /// <summary>Steps 5 to 8. Returns false if the lease was not acquired.</summary>
    private async Task<bool> PromoteWinnerAsync(
        ElectionBallot ballot, EarlyLease lease, FailoverReport report, CancellationToken cancellationToken)
    {
        var lost = ballot.LastLeader!;
        var decided = new OperationDecision(report.Id, DecisionState.Promoted, lost.Node, _node.Self.Name);
        report.Voted();
        _ = _pause.Apply(s => s.WinElection(lost.Term));

        Promotion? promotion = null;
        try
        {
            var hasExpired = await _election.UntilLeaseIsOverAsync(ballot, cancellationToken);
            using var gate = await _node.EnterAsync(cancellationToken);
            var standby = await _node.Server.ProbeAsync(cancellationToken);
            if (!await _promotion.TakeLeaseAsElectedAsync(ballot, hasExpired, decided, standby, lease, cancellationToken))
            {
                return false;
            }

            promotion = await _promotion.PromoteAndPublishAsync(decided, standby);
        }
        finally
        {
            if (promotion is null)
            {
                Task resume = _pause.Apply(s => s.PromotionFailed());
                await resume.WaitAsync(AbortResumeTimeout, _node.Time, cancellationToken)
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }

        report.Promoted(promotion);
        var resuming = _pause.Apply(s => s.PromotionDone(lost.Term));
        // The lost leader may have just been promoted by a planned failover, whose pause may still be waiting for that node.
        if (ballot.State.Operation is { State: DecisionState.Promoted } earlier && earlier.Target == lost.Node)
        {
            _ = _pause.EndSupersededAsync(earlier.Id);
        }

        report.Resumed(await resuming);
        await report.WriteAsync(cancellationToken);
        return true;
    }

    /// <summary>Applies a transition that concerns a silent leader. Returns the new phase; null if the state is unchanged.</summary>
    private FailoverPhase? ApplySuspicion(LeaderRecord leader, Func<FailoverState, FailoverState> move)
    {
        FailoverPhase? entered = null;
        _ = _pause.Apply(before =>
        {
            var after = move(before);
            entered = after == before ? null : after.Phase;
            return after;
        });
        if (entered is { } phase && PauseRule.Decide(phase) == PauseOrder.Pause)
        {
            NodeLog.Suspected(_node.Logger, leader.Node);
        }

        return entered;
    }
}
