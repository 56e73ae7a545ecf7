using System.Globalization;
using PgCluster.Engine.Election;
using PgCluster.Engine.Failover;
using PgCluster.Engine.Leadership;
using PgCluster.Engine.Operations;
using PgCluster.Engine.Pooling;
using PgCluster.Engine.State;
using PgCluster.Engine.Store;
using PgCluster.Engine.Synchronous;
using PgCluster.Engine.Topology;

namespace PgCluster.Engine.Nodes;

/// <summary>How a standby becomes the leader: elected, or by a planned failover.</summary>
internal sealed class NodePromotion(NodeContext node, NodeLeader leader, NodeFailsafe failsafe, SynchronousStandbyLoop synchronous)
{
    private static readonly TimeSpan BetweenElections = TimeSpan.FromMilliseconds(500);

    // How long rounds that can wait leave the store and the new primary to the takeover.
    private static readonly TimeSpan UntilServing = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan UntilPromotedAndServing = TimeSpan.FromMilliseconds(250);

    private readonly NodeContext _node = node;
    private readonly NodeLeader _leader = leader;

    // The term of the leader that was there, silent, when this node voted: its key may stay for a while.
    private string? _votedAgainst;

    // The term of the leader of whose loss the history says that nobody may take over.
    private string? _reportedAbout;

    /// <summary>Holds one election. When this node wins, it takes over; when another one does, that one takes over and this one follows it.</summary>
    /// <param name="state">What the round has just read.</param>
    public async Task ElectAsync(ClusterState state, CancellationToken cancellationToken)
    {
        try
        {
            if (ElectionDelay.WaitOf(_node.Self.Name, _node.LastSaidByLeader?.Postgres) is { Ticks: > 0 } wait)
            {
                await Task.Delay(wait, _node.Time, cancellationToken);
                state = await ClusterState.ReadAsync(_node.Store, _node.Config, cancellationToken);
            }

            var began = _node.Time.GetUtcNow();
            var clock = _node.Time.GetTimestamp();
            var ballot = new ElectionBallot(state) { RecordsAreOutdated = _node.Records.IsOutdated };
            if (ballot.State.IsSuspended || ballot.LastLeader is not { } lost || !lost.MayBeReplacedBy(_node.Self.Name)
                || (ballot.State.Leader is { } silent && _node.Silence.UntilKilled(silent, lost, ballot.State.Heartbeat) != TimeSpan.Zero))
            {
                return;
            }

            var lease = _node.Lease.AskEarly(cancellationToken);
            await using var unclaimed = lease;
            var verdict = await ballot.VoteAsync(
                _node.Config, (node, token) => node.Name == _node.Self.Name ? VoteAsync(token) : _node.Peers.Node(node.Name).VoteAsync(token), null, _node.IsHealthy, _node.Time, cancellationToken);
            if (verdict.Winner != _node.Self.Name)
            {
                NodeLog.Election(_node.Logger, verdict.Winner ?? "nobody", verdict.Evidence, string.Join("; ", verdict.Candidates.Select(c => $"{c.Node} {string.Join(", ", c.Reasons)}")));
                if (verdict.Winner is null)
                {
                    await ReportAsync(lost, verdict, (began, clock), cancellationToken);
                }

                // The winner needs a moment, and asking again and again would only cost it time.
                await Task.Delay(BetweenElections, _node.Time, cancellationToken);
                return;
            }

            if (verdict.Source is { } source)
            {
                // The next round holds another election, in which this node has the most WAL.
                await new WalFetch(_node).RunAsync(source.Name, source.Vote!, cancellationToken);
                return;
            }

            var takeover = new ElectedPromotion(_node.Contacts, _node.Config, _node.Time, _node.Self, began, clock);
            if (await takeover.RunAsync(ballot, decided => TakeAndPromoteAsync(ballot, decided, lease)) is { } report)
            {
                NodeLog.TakenOver(_node.Logger, lost.Node, lost.Left ?? "its lease ended", report.DurationSeconds * 1000);
                _node.History.Add(report);
                await _node.History.WriteAsync(cancellationToken);
            }
        }
        catch (PgClusterException e)
        {
            _node.LogFailure(e);
        }
        catch (OperationCanceledException)
        {
            // The agent ends, or the leadership ended while it was being taken.
        }
        finally
        {
            _node.Wake();
        }

        async Task<Promotion?> TakeAndPromoteAsync(ElectionBallot ballot, OperationDecision decided, EarlyLease lease)
        {
            var leader = ballot.State[StoreKeys.Leader];
            if (ballot.State.Leader is { } silent && _node.Silence.UntilOver(silent, ballot.LastLeader, ballot.State.Heartbeat) is { } left)
            {
                await Task.Delay(left, _node.Time, cancellationToken);

                // The store may have ended its lease meanwhile: its key is gone then, which is as good.
                leader = await _node.Store.GetAsync(StoreKeys.Leader, cancellationToken) is null ? null : leader;
            }

            using var gate = await _node.EnterAsync(cancellationToken);
            var before = await _node.Server.ProbeAsync(cancellationToken);
            return CommitQuorum.IsStandby(before)
                && await TakeOverAsync(ballot, leader, decided with { Timeline = before.Timeline + 1 }, before, WalPosition.Of(before),
                    ballot.State.Unchanged(StoreKeys.LeaderHeartbeat), lease, cancellationToken)
                ? await PromoteAndPublishAsync(decided, before)
                : null;
        }
    }

    /// <summary>Says in the history that nobody may take over, once for each loss; not of the first elections, which may only have been too early.</summary>
    private async Task ReportAsync(LastLeader lost, ElectionVerdict verdict, (DateTimeOffset At, long Clock) began, CancellationToken cancellationToken)
    {
        if (_reportedAbout != lost.Term && _node.LeaderlessSince != 0 && _node.Time.GetElapsedTime(_node.LeaderlessSince) > CrashRule.ChanceForOthers(_node.Config))
        {
            var why = $"nobody leads since {lost.Left ?? $"the lease of {lost.Node} ended"}, and nobody may take over: {verdict.Evidence}";
            await OperationHistory.AddOnceAsync(_node.Store, _node.History.Describe("election", why, lost.Node, verdict, began), lost.Term, cancellationToken);
            _reportedAbout = lost.Term;
        }
    }

    /// <summary>Lets clients wait for whoever takes over from a leader that is suspected; what is returned lets them go on, where nobody does.</summary>
    public Func<Task> BeginPause(LeaderRecord leader)
    {
        NodeLog.Suspected(_node.Logger, leader.Node);
        var pause = _node.BeginPause(leader.Term);
        return () => pause.EndAsync(null, CancellationToken.None);
    }

    /// <summary>See <see cref="INodeAgent.VoteAsync"/>.</summary>
    public async Task<NodeReport> VoteAsync(CancellationToken cancellationToken)
    {
        using var gate = await _node.EnterAsync(cancellationToken);
        var probe = _node.Server.ProbeAsync(cancellationToken);
        var read = ClusterState.ReadAsync(_node.Store, _node.Config, cancellationToken);
        await Task.WhenAll(probe, read);
        var state = await read;
        if (state[StoreKeys.Leader] is not null && !await HasBeenKilledAsync(state.Leader, cancellationToken))
        {
            throw new PgClusterException(Reason.PlanStale, $"there is a leader: {state.Leader?.Node}") { Target = _node.Self.Name };
        }

        var status = await probe;
        if (status is { Role: NodeRole.Standby, State: NodeState.Running } && state.LastLeader is { MayStillRun: true } last)
        {
            throw new PgClusterException(Reason.PlanStale, $"{last.Node} led without a guard, may still run, and this standby streams: it is not taken off for a vote") { Target = _node.Self.Name };
        }

        failsafe.BeginVote();
        _votedAgainst = state.Leader?.Term;
        _node.RefuseUnlessOurs(status);
        if (status is { Role: NodeRole.Standby, State: NodeState.Running or NodeState.NotStreaming })
        {
            await _node.Server.Replication.DetachFromUpstreamAsync(cancellationToken);
            status = await _node.Server.ProbeAsync(cancellationToken);
        }

        _node.Status = status;
        return _node.Describe(status);
    }

    /// <summary>
    /// Follows a new leader without a look first, where this standby streams from nobody since its vote: commits may wait for it from the promotion on, and a look takes longer than a promotion. The look
    /// that comes next sees to the rest; where this server is as it should be, or down, it comes when the clients are served again.
    /// </summary>
    /// <param name="told">The leader that the store has told of.</param>
    public async Task FollowAtOnceAsync(string? told, CancellationToken cancellationToken)
    {
        try
        {
            using var gate = await _node.EnterAsync(cancellationToken);
            if (_node.Status is not { Role: NodeRole.Standby, State: NodeState.NotStreaming } status)
            {
                if (told is not null && told != _node.Self.Name
                    && (_node.Status is { Role: NodeRole.Primary, State: NodeState.Crashed or NodeState.Stopped } || _node.Status?.UpstreamAddress == NodeContext.TextOf(_node.UpstreamOf(told))))
                {
                    _node.PutRoundsOff(UntilPromotedAndServing);
                }

                return;
            }

            // Read here, and not taken from what was told: the news of a leader that was voted against since may come late.
            if (await _node.Store.GetLeaderAsync(cancellationToken) is { } leader && leader.Node != _node.Self.Name && leader.Term != _votedAgainst)
            {
                _node.RefuseUnlessOurs(status);
                await _node.Server.Replication.FollowAsync(_node.UpstreamOf(leader.Node), cancellationToken);
                _node.PutRoundsOff(UntilPromotedAndServing);
            }
        }
        catch (PgClusterException e)
        {
            _node.LogFailure(e);
        }
        catch (OperationCanceledException)
        {
            // The agent ends.
        }
    }

    /// <summary>True when a leader has been silent for so long that its server is not running any more.</summary>
    private async Task<bool> HasBeenKilledAsync(LeaderRecord? leader, CancellationToken cancellationToken)
    {
        // Read anew: during a slow probe the leader may have sent heartbeats.
        var now = await ClusterState.ReadAsync(_node.Store, _node.Config, cancellationToken);
        return leader is not null && _node.Silence.UntilKilled(leader, now.LastLeader, now.Heartbeat) == TimeSpan.Zero;
    }

    /// <summary>The key names this node, and its server is a standby still: an agent before this one took over and did not live to promote it.</summary>
    public async Task FinishAsync(NodeSituation situation, CancellationToken cancellationToken)
    {
        var decided = situation.Decision is { State: DecisionState.Promoted } decision && decision.Target == _node.Self.Name
            ? decision
            : new OperationDecision(Guid.CreateVersion7(_node.Time.GetUtcNow()).ToString("n"), DecisionState.Promoted, situation.LastLeader?.Node, _node.Self.Name);
        if (_node.Lease.IsHeld || await _leader.LeadAsync(situation.Server with { Timeline = situation.Server.Timeline + 1 }, cancellationToken))
        {
            var began = _node.History.Now;
            var promotion = await PromoteAndPublishAsync(decided, situation.Server);
            if (situation.Leader is { } before && before.Term != _node.Lease.Term)
            {
                // Nor did that agent live to let the clients go on. Beside the looks: a pooler may be gone.
                var pause = _node.BeginPause(before.Term);
                _ = pause.EndAsync(new PoolerTarget(new PrimaryAddress(_node.Self.Host, _node.Self.Port)), cancellationToken);
            }

            _node.History.Add(_node.History.Describe("takeover", $"{_node.Self.Name} had won the leadership, and its agent ended before it was promoted", began) with
            {
                OldPrimary = decided.From,
                NewPrimary = _node.Self.Name,
                Forced = true,
                Timeline = promotion.Timeline,
            });
        }
    }

    /// <summary>
    /// Decides a running operation for this node and takes the leadership, in one transaction: from here on nothing but this server's own failure keeps it from
    /// becoming the primary, also when the caller is gone.
    /// </summary>
    public async Task<OperationDecision> DecideForSelfAsync(OperationToken operation, PostgresStatus before, CancellationToken cancellationToken)
    {
        var lease = _node.Lease.AskEarly(cancellationToken);
        await using var unclaimed = lease;

        // The caller's probe may be from before the old primary's last WAL, and the position of the fork goes on record.
        var probe = _node.Server.ProbeAsync(cancellationToken);
        var read = ElectionBallot.ReadAsync(_node.Store, _node.Config, cancellationToken);
        await Task.WhenAll(probe, read);
        var (current, ballot) = (await probe, await read);
        if (ballot.State.Operation is not { } running || running.Id != operation.Id)
        {
            throw new PgClusterException(Reason.PlanStale, $"operation {operation.Id} is no longer the cluster's current one") { Target = _node.Self.Name };
        }

        if (running.State == DecisionState.Promoted && running.Target == _node.Self.Name && _node.Lease.IsHeld)
        {
            return running;
        }

        if (running.State != DecisionState.Running || running.Target != _node.Self.Name)
        {
            throw new PgClusterException(Reason.PlanStale, $"operation {operation.Id} was {running.State} for {running.Target}") { Target = _node.Self.Name };
        }

        // A leader that did not stop for this operation may be writing.
        if (ballot.State.Leader is { } leader && leader.Node != _node.Self.Name && leader.YieldsTo != operation.Id)
        {
            throw new PgClusterException(
                Reason.PlanStale,
                string.Create(CultureInfo.InvariantCulture, $"{leader.Node} still leads; its lease ends {_node.Config.Leader.Ttl.TotalSeconds:0.###} s after its agent's last word")) { Target = leader.Node };
        }

        var decided = running with { State = DecisionState.Promoted, Timeline = before.Timeline + 1 };
        return await TakeOverAsync(
            ballot, ballot.State[StoreKeys.Leader], decided, before, CommitQuorum.IsStandby(current) ? WalPosition.Of(current) : null,
            new StoreCondition.CreateRevisionIs(operation.LockKey, operation.LockRevision), lease, cancellationToken)
            ? decided
            : throw new PgClusterException(Reason.LockLost, $"operation {operation.Id} may not be decided by this caller any more: the lock is not its own");
    }

    /// <summary>Takes the leadership for a server that is going to be promoted.</summary>
    /// <param name="fork">Where the server's WAL ends; null when that is unknown.</param>
    private async Task<bool> TakeOverAsync(
        ElectionBallot ballot, StoreEntry? leader, OperationDecision decided, PostgresStatus before, WalPosition? fork, StoreCondition condition,
        EarlyLease lease, CancellationToken cancellationToken)
    {
        // The earlier policies stay on record for standbys that have yet to reach the fork.
        var own = await synchronous.PrepareAsync(before, ballot, cancellationToken);
        var earlier = ballot.State.Synchronous ?? SynchronousList.None.Of(ballot.LastLeader?.Node ?? "", 0);
        var policy = own.Of(_node.Self.Name, decided.Timeline).Before(fork is null ? earlier : earlier.EndedAt(fork));
        return await _node.Lease.TakeAsync(
            leader, LastLeader.Promoted(_node.Self.Name, decided.Timeline, fork?.Lsn ?? before.Lsn, ballot.LastLeader),
            [.. ballot.Unchanged, condition],
            [new StoreOperation.Put(StoreKeys.Operation, decided.ToJson()), new StoreOperation.Put(StoreKeys.Synchronous, policy.ToJson()), .. _leader.Identify(ballot.State.Cluster, before)],
            lease, cancellationToken);
    }

    /// <summary>Promotes the server and publishes it; only as the leader.</summary>
    public async Task<Promotion> PromoteAndPublishAsync(OperationDecision decided, PostgresStatus before)
    {
        var began = _node.Time.GetTimestamp();
        int timeline;
        try
        {
            timeline = await _node.Server.Replication.PromoteAsync(_node.Lease.Token);
        }
        catch (PgClusterException e)
        {
            // Half promoted is as good as promoted: it must not run when somebody else leads.
            await _leader.StepDownAsync($"it could not be promoted: {e.Message}");
            throw;
        }

        var promoted = _node.Time.GetElapsedTime(began);

        // One write and no look first: clients wait for it. Its report goes with it, so that standbys which see the key find the node to be a primary.
        var now = _node.Status = before with { Role = NodeRole.Primary, State = NodeState.Running, Timeline = timeline, ReplayLsn = null, UpstreamAddress = null };
        _leader.Pause.Leave();
        var published = await _node.Store.CommitAsync(
            [],
            [
                new StoreOperation.Put(_node.Keys.Primary, _node.Address),
                _node.Report.Put(_node.Describe(now)),
                new StoreOperation.Put(StoreKeys.Operation, (decided with { Timeline = timeline }).ToJson()),
            ],
            CancellationToken.None);
        NodeLog.Published(_node.Logger, _node.Address, published.Revision);
        NodeLog.Promoted(_node.Logger, decided.Id, timeline, promoted.TotalMilliseconds);
        _node.PutRoundsOff(UntilServing);
        _node.Wake();
        return new Promotion(timeline, _node.Address, published.Revision, promoted.TotalMilliseconds, (_node.Time.GetElapsedTime(began) - promoted).TotalMilliseconds);
    }
}
