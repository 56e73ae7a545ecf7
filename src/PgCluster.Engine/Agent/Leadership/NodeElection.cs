using PgCluster.Engine.Ports;
using PgCluster.Engine.Rules;
using PgCluster.Engine.State;

namespace PgCluster.Engine.Agent;

/// <summary>Holds this node's elections, and casts its vote in the elections of every node.</summary>
internal sealed class NodeElection(NodeContext node, NodeFailsafe failsafe)
{
    // The winner needs time to acquire the lease, and repeated vote requests would only delay it.
    private static readonly TimeSpan ElectionInterval = TimeSpan.FromMilliseconds(500);

    // The lost term for which the history already records that no standby can be promoted.
    private string? _reportedTerm;

    /// <summary>The term of the silent leader whose key still existed at this node's last vote.</summary>
    public string? VotedAgainst { get; private set; }

    /// <summary>Waits for this node's turn. Returns the ballot; null when no election may be held.</summary>
    public async Task<ElectionBallot?> OpenAsync(ClusterState state, CancellationToken cancellationToken)
    {
        if (ElectionDelay.WaitOf(node.Self.Name, node.LastLeaderReport?.Postgres) is { Ticks: > 0 } wait)
        {
            await Task.Delay(wait, node.Time, cancellationToken);
            state = await ClusterState.ReadAsync(node.Store, node.Config, cancellationToken);
        }

        var hasLeader = state.Leader is { } leader && !IsKilled(leader, state);
        return hasLeader || state.IsSuspended || state.LastLeader?.MayBeReplacedBy(node.Self.Name) != true
            ? null
            : new ElectionBallot(state) { Holder = node.Self.Name, RecordsAreOutdated = node.Records.IsOutdated };
    }

    /// <summary>Collects the votes. Returns true if this node has won and has all the WAL that it needs.</summary>
    public async Task<bool> WinsAsync(ElectionBallot ballot, (DateTimeOffset At, long Clock) began, CancellationToken cancellationToken)
    {
        var verdict = await ballot.VoteAsync(
            node.Config, (voter, token) => voter.Name == node.Self.Name ? VoteAsync(token) : node.Peers.Node(voter.Name).VoteAsync(token),
            null, node.IsHealthy, node.Time, cancellationToken);
        if (verdict.Winner != node.Self.Name)
        {
            var candidates = string.Join("; ", verdict.Candidates.Select(c => $"{c.Node} {string.Join(", ", c.Reasons)}"));
            NodeLog.Election(node.Logger, verdict.Winner ?? "none", verdict.Evidence, candidates);
            if (verdict.Winner is null)
            {
                await ReportNoWinnerAsync(ballot.LastLeader!, verdict, began, cancellationToken);
            }

            await Task.Delay(ElectionInterval, node.Time, cancellationToken);
            return false;
        }

        if (verdict.Source is { } source)
        {
            // The next round holds another election, in which this node has the most WAL.
            await new WalFetch(node).RunAsync(source.Name, source.Vote!, cancellationToken);
            return false;
        }

        return true;
    }

    /// <summary>
    /// Waits until a silent leader's lease has expired. Returns the leader key that the winner's transaction must find; null if it must be
    /// absent.
    /// </summary>
    public async Task<StoreEntry?> UntilLeaseIsOverAsync(ElectionBallot ballot, CancellationToken cancellationToken)
    {
        if (ballot.State.Leader is not { } silent
            || node.Silence.UntilExpired(silent, ballot.LastLeader, ballot.State.Heartbeat) is not { } left)
        {
            return ballot.State[StoreKeys.Leader];
        }

        // etcd may expire the lease during the wait, which is equally valid.
        await Task.Delay(left, node.Time, cancellationToken);
        return await node.Store.GetAsync(StoreKeys.Leader, cancellationToken) is null ? null : ballot.State[StoreKeys.Leader];
    }

    /// <summary>See <see cref="INodeAgent.VoteAsync"/>.</summary>
    public async Task<NodeReport> VoteAsync(CancellationToken cancellationToken)
    {
        using var gate = await node.EnterAsync(cancellationToken);
        var job = node.Jobs.Current;
        var probe = node.Server.ProbeAsync(cancellationToken);
        var read = ClusterState.ReadAsync(node.Store, node.Config, cancellationToken);
        await Task.WhenAll(probe, read);
        var (status, state) = (await probe, await read);
        node.ThrowIfReplaced(state.Restore, status);

        // Read etcd again: the leader may have sent heartbeats during a slow probe.
        if (state[StoreKeys.Leader] is not null
            && (state.Leader is not { } leader
                || !IsKilled(leader, await ClusterState.ReadAsync(node.Store, node.Config, cancellationToken))))
        {
            throw Refusal($"cannot vote while {state.Leader?.Node ?? "a node"} holds the leader lease");
        }

        if (status is { Role: NodeRole.Standby, State: NodeState.Running } && state.LastLeader is { MayStillRun: true } last)
        {
            throw Refusal(
                $"cannot vote while this standby is still streaming: {last.Node} may still be the primary, "
                + "because its software watchdog was disarmed");
        }

        failsafe.EndIfLeaderHasLeft(state);
        failsafe.BeginVote();
        VotedAgainst = state.Leader?.Term;
        if (job is not null && !job.Info.OnlyStarts())
        {
            // A stopped former primary counts as a vote, so no job may connect it to the lost leader afterwards.
            _ = node.Jobs.CancelAsync(job, new JobCancellation("the cluster has no leader, and this node must vote in an election"));
            await node.Jobs.UntilEndedAsync(job, new LeaderTiming(node.Config.Leader.Ttl).CleanStopTimeout, cancellationToken);
            status = await node.Server.ProbeAsync(cancellationToken);
        }

        node.ThrowIfUnmanaged(status);
        if (status is { Role: NodeRole.Standby, State: NodeState.Running or NodeState.NotStreaming })
        {
            // A standby that ignores the reload is restarted. If that fails, a later round must start it.
            node.Intend(i => i.Stop());
            await node.Server.Replication.DetachFromUpstreamAsync(cancellationToken);
            node.Intend(i => i.Started());
            status = await node.Server.ProbeAsync(cancellationToken);
        }

        node.Status = status;
        return node.Describe(status);
    }

    /// <summary>
    /// Reports that no standby can be promoted when none is running. Only standbys hold elections, so no election would report it.
    /// </summary>
    public async Task ReportIfNoStandbyAsync(ClusterState state, CancellationToken cancellationToken)
    {
        var began = node.History.Now;
        if (state.LastLeader is { } lost && _reportedTerm != lost.Term
            && await node.Store.GetReportsAsync(cancellationToken) is var reports && !reports.Any(r => CommitQuorum.IsStandby(r.Postgres)))
        {
            var verdict = new ElectionBallot(state).Rehearse(node.Config, reports, node.IsHealthy);
            await ReportNoWinnerAsync(lost, verdict, began, cancellationToken);
        }
    }

    private PgClusterException Refusal(string why) => new(Reason.PlanStale, why) { Target = node.Self.Name };

    /// <summary>True if the leader has been silent for so long that its watchdog has killed its server.</summary>
    private bool IsKilled(LeaderRecord leader, ClusterState state) =>
        node.Silence.UntilKilled(leader, state.LastLeader, state.Heartbeat) == TimeSpan.Zero;

    /// <summary>
    /// Records once per lost term that no standby can be promoted. The first elections are not reported, because other nodes may not have
    /// been ready.
    /// </summary>
    private async Task ReportNoWinnerAsync(
        LastLeader lost, ElectionVerdict verdict, (DateTimeOffset At, long Clock) began, CancellationToken cancellationToken)
    {
        if (_reportedTerm != lost.Term && node.ElectionIsOverdue)
        {
            var why = $"{lost.DescribeLoss()}; no standby can be promoted automatically: {verdict.Evidence}";
            var report = node.History.Describe("election", why, lost.Node, verdict, began);
            await OperationHistory.AddOnceAsync(node.Store, report, lost.Term, cancellationToken);
            _reportedTerm = lost.Term;
        }
    }
}
