using PgCluster.Engine.Node;
using PgCluster.Engine.Replication;

namespace PgCluster.Engine.Leadership;

/// <summary>Holds this node's elections.</summary>
internal sealed class NodeElection(NodeContext node, NodeVoter voter)
{
    // A winner can miss the lease through a race, and then tries again at once. More misses in one term have a lasting cause.
    private const int ImmediateRetries = 2;

    // The winner needs time to acquire the lease, and repeated vote requests would only delay it.
    private static readonly TimeSpan ElectionInterval = TimeSpan.FromMilliseconds(500);

    // The lost term for which the history already records that no standby can be promoted.
    private string? _reportedTerm;
    private string? _loggedVerdict;
    private (string? Term, int Count) _misses;

    /// <summary>Waits for this node's turn. Returns the ballot; null when no election may be held.</summary>
    public async Task<ElectionBallot?> OpenAsync(ClusterState state, CancellationToken cancellationToken)
    {
        if (ElectionDelay.WaitOf(node.Self.Name, node.LastLeaderReport?.Postgres) is { Ticks: > 0 } wait)
        {
            await Task.Delay(wait, node.Time, cancellationToken);
            state = await node.ReadStateAsync(cancellationToken);
        }

        var hasLeader = state.Leader is { } leader && !node.Silence.IsKilled(leader, state);
        var mayReplaceLastLeader = state.LastLeader is { } last && last.MayBeReplacedBy(node.Self.Name);
        if (hasLeader || state.IsSuspended || !mayReplaceLastLeader)
        {
            return null;
        }

        return new(state) { Holder = node.Self.Name, RecordsAreOutdated = node.Records.IsOutdated, IsOverdue = node.ElectionIsOverdue };
    }

    /// <summary>Collects the votes. Returns true if this node has won and has all the WAL that it needs.</summary>
    public async Task<bool> WinsAsync(ElectionBallot ballot, (DateTimeOffset At, long Clock) began, CancellationToken cancellationToken)
    {
        var verdict = await ballot.VoteAsync(
            node.Config, (n, token) => n.Name == node.Self.Name ? voter.VoteAsync(token) : node.Peers.Node(n.Name).VoteAsync(token),
            lost: null, node.IsHealthySuccessor, node.Time, cancellationToken);
        if (verdict.Winner != node.Self.Name)
        {
            var candidates = string.Join("; ", verdict.Candidates.Select(c => $"{c.Node} {string.Join(", ", c.Reasons)}"));
            var summary = $"{ballot.LastLeader!.Term} {verdict.Evidence} {candidates}";
            if (Interlocked.Exchange(ref _loggedVerdict, summary) != summary)
            {
                NodeLog.Election(node.Logger, verdict.Winner ?? "none", verdict.Evidence, candidates);
            }

            if (verdict.Winner is null)
            {
                await ReportNoWinnerAsync(ballot.LastLeader, verdict, began, cancellationToken);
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

    /// <summary>Called when this node has won, but has not acquired the lease. Waits until the next election is due.</summary>
    public async Task AfterMissedLeaseAsync(ElectionBallot ballot, CancellationToken cancellationToken)
    {
        var term = ballot.LastLeader!.Term;
        _misses = (term, _misses.Term == term ? _misses.Count + 1 : 1);
        if (_misses.Count > ImmediateRetries)
        {
            await Task.Delay(ElectionInterval, node.Time, cancellationToken);
        }
    }

    /// <summary>Waits until a silent leader's lease is over. Returns true if etcd has deleted its key meanwhile.</summary>
    public async Task<bool> UntilLeaseIsOverAsync(ElectionBallot ballot, CancellationToken cancellationToken)
    {
        if (ballot.State.Leader is not { } silent)
        {
            return false;
        }

        // Wait in a loop, because a timer can fire early. Give up if the remaining time does not decrease, which means that the leader has
        // sent another heartbeat.
        var before = TimeSpan.MaxValue;
        while (node.Silence.UntilExpired(silent, ballot.LastLeader, ballot.State.Heartbeat) is { Ticks: > 0 } left && left < before)
        {
            before = left;
            await Task.Delay(left + TimeSpan.FromMilliseconds(1), node.Time, cancellationToken);
        }

        return await node.Store.GetAsync(StoreKeys.Leader, cancellationToken) is null;
    }

    /// <summary>Holds the election of a forced failover, whose winner is this node, and adds its findings. Call it with the gate.</summary>
    public async Task<LeaseRequest> CollectForcedVotesAsync(LeaseRequest request, CancellationToken cancellationToken)
    {
        // This node votes first, so that no other standby is detached from a primary that this one still reaches.
        var own = await voter.VoteWithGateAsync(cancellationToken);
        using var limit = new TimeLimit(node.Config.Failover.HealthCheckTimeout, node.Time, cancellationToken);
        // A node's report that the last leader's server still responds.
        string? sighting = null;
        (string Name, NodeReport? Vote)[] votes = [(node.Self.Name, own), .. await Task.WhenAll(node.Others.Select(AskAsync))];
        var state = request.State;
        var quorum = new CommitQuorum(state.Synchronous, state.LastLeader, [.. votes.Select(v => (v.Name, v.Vote?.Postgres))])
        {
            RecordsAreOutdated = votes.Any(v => v.Vote?.RecordsAreOutdated == true),
        };
        return request with { Server = own.Postgres, Findings = new(quorum.Judge(node.Self.Name).Risk, own.CannotLead, sighting) };

        async Task<(string, NodeReport?)> AskAsync(string name)
        {
            try
            {
                return (name, await node.Peers.Node(name).VoteAsync(limit.Token));
            }
            catch (Exception e) when (e is PgClusterException or OperationCanceledException && !cancellationToken.IsCancellationRequested)
            {
                if (e is PgClusterException { Reason: Reason.OldPrimaryStillRunning })
                {
                    sighting = e.Message;
                }

                return (name, null);
            }
        }
    }

    /// <summary>
    /// Reports that no standby can be promoted, if no node is able to hold the election that would report this. That is the case when no
    /// standby is running, or when the last leader may still run.
    /// </summary>
    public async Task ReportIfBlockedAsync(ClusterState state, CancellationToken cancellationToken)
    {
        var began = node.History.Now;
        if (state.LastLeader is { } lost && _reportedTerm != lost.Term)
        {
            var reports = await node.Store.GetReportsAsync(cancellationToken);
            var hasCandidate = reports.Any(
                r => CommitQuorum.IsStandby(r.Postgres) && lost.MayBeReplacedBy(r.Name) && !node.Config.AreApart(r.Name, lost.Node));
            if (!hasCandidate)
            {
                var verdict = new ElectionBallot(state).Rehearse(node.Config, reports, node.IsHealthySuccessor);
                await ReportNoWinnerAsync(lost, verdict, began, cancellationToken);
            }
        }
    }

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
