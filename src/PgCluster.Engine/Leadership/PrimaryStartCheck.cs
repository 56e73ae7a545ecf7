using PgCluster.Engine.Node;
using PgCluster.Engine.Replication;

namespace PgCluster.Engine.Leadership;

/// <summary>
/// Gathers the facts for <see cref="PrimaryStartRule"/>, and reports an objection in the log, the history and the node's state.
/// </summary>
internal sealed class PrimaryStartCheck(NodeContext node, IDataDirectory directory)
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(200);

    private string? _logged;

    // When this agent first asked the other nodes about its unfinished promotion of that term.
    private (string Term, long At)? _firstAsked;

    /// <summary>Compares the stopped server with the leader's record and the reports in etcd. Returns the objection, or null.</summary>
    public async Task<string?> CompareWithStoreAsync(PostgresStatus server, LastLeader? last, CancellationToken cancellationToken)
    {
        // A restored etcd also has old reports, which would hide a primary that is running.
        using var limit = new TimeLimit(node.Config.Health.ProbeTimeout, node.Time, cancellationToken);
        var current = node.Records.IsOutdated ? await Task.WhenAll(node.Others.Select(name => AskAsync(name, limit.Token))) : [];
        return Compare(server, last, current.OfType<NodeReport>().Concat(await node.Store.GetReportsAsync(cancellationToken)));
    }

    /// <summary>
    /// Compares the stopped server with the other agents' responses. Returns the objection, or null. After a power cut the agents start one
    /// after another. The wait for the first standby may be long, because synchronous commits cannot succeed without it anyway. The others
    /// then get less time, so that a node that stays down does not keep the primary down.
    /// </summary>
    /// <param name="patience">How long the others get.</param>
    public async Task<string?> CompareWithPeersAsync(
        PostgresStatus server, LastLeader? last, TimeSpan patience, CancellationToken cancellationToken)
    {
        var commitsWait = await node.Store.GetSynchronousAsync(cancellationToken) is { Count: > 0 };
        using var limit = new TimeLimit(commitsWait ? node.Config.Failover.FollowTimeout : patience, node.Time, cancellationToken);
        var reports = await Task.WhenAll(node.Config.Nodes.Where(n => n.Name != node.Self.Name).Select(async n =>
        {
            var report = await AskAsync(n.Name, limit.Token);
            // A standby of this site has responded, so the remaining nodes get only the shorter time.
            if (CommitQuorum.IsStandby(report?.Postgres) && node.SitePeers.Contains(n.Name))
            {
                limit.Restart(patience);
            }

            return report;
        }));
        cancellationToken.ThrowIfCancellationRequested();
        NodeReport[] answers = [.. reports.OfType<NodeReport>()];
        var isOutdated = node.Records.IsOutdated || answers.Any(r => r.RecordsAreOutdated == true);
        return Compare(server, last, answers, isOutdated ? PrimaryStartRule.Unheard(node.Self.Name, node.Config, answers) : null);
    }

    /// <summary>
    /// Asks the other nodes before a standby is promoted that has acquired the lease before. Returns the objection, or null. It objects
    /// for failover.follow_timeout while a node is silent that may have confirmed a commit.
    /// </summary>
    public async Task<string?> FindEarlierPromotionAsync(PostgresStatus standby, ClusterState state, CancellationToken cancellationToken)
    {
        if (state.LastLeader is not { Flushed: null } last || last.Node != node.Self.Name || standby.Timeline >= last.Timeline)
        {
            return null;
        }

        if (_firstAsked?.Term != last.Term)
        {
            _firstAsked = (last.Term, node.Time.GetTimestamp());
        }

        // The old primary's agent may be down, and the previous agent's lease is running out.
        using var limit = new TimeLimit(node.Config.Leader.Ttl / 10, node.Time, cancellationToken);
        var responses = await Task.WhenAll(node.Others.Select(name => AskAsync(name, limit.Token)));
        NodeReport[] answers = [.. responses.OfType<NodeReport>()];
        var reports = await node.Store.GetReportsAsync(cancellationToken);
        var objection = PrimaryStartRule.EarlierPromotion(standby, last, answers.Concat(reports));
        var hasWaitedEnough = node.Time.GetElapsedTime(_firstAsked.Value.At) >= node.Config.Failover.FollowTimeout;
        if (objection is not null || hasWaitedEnough)
        {
            return objection;
        }

        return PrimaryStartRule.SilentFollowers(state.Synchronous, [.. node.Others], answers);
    }

    /// <summary>
    /// Polls a node until its report includes all of its WAL. On cancellation, returns its latest report; null if it never responded.
    /// </summary>
    private async Task<NodeReport?> AskAsync(string name, CancellationToken cancellationToken)
    {
        NodeReport? report = null;
        while (!cancellationToken.IsCancellationRequested)
        {
            try
            {
                report = await node.Peers.Node(name).GetStatusAsync(cancellationToken);

                // A standby that is down, starting or slow to respond reports only its last restartpoint.
                if (report.Postgres is not { Role: NodeRole.Standby, Restoring: false } || CommitQuorum.IsStandby(report.Postgres))
                {
                    break;
                }
            }
            catch (Exception e) when (e is PgClusterException or OperationCanceledException)
            {
                // Its agent may be starting.
            }

            await node.Time.PauseAsync(PollInterval, cancellationToken);
        }

        return report;
    }

    /// <param name="doubt">An objection that applies if the comparison finds no missing WAL; null for none.</param>
    private string? Compare(PostgresStatus server, LastLeader? last, IEnumerable<NodeReport> others, string? doubt = null)
    {
        others = PrimaryStartRule.WithoutForks([.. others], last, node.Records.IsOutdated);
        var lack = PrimaryStartRule.Objection(node.Self.Name, server, last, others, lsn => directory.WalReaches(server.Timeline, lsn));
        if ((lack ?? doubt) is not { } objection)
        {
            _logged = null;
            return null;
        }

        var why = $"{node.Self.Name} cannot start as the primary because {objection}; "
            + "it will rejoin as a standby when another node is elected; if none is, run Invoke-PgFailover -Force";
        node.Rejoin.Fail(why);
        if (Interlocked.Exchange(ref _logged, objection) != objection)
        {
            NodeLog.StartRefused(node.Logger, why);
        }

        node.History.AddOnce(
            node.History.Describe(OperationKinds.Recover, why, node.History.Now) with { Outcome = OperationOutcome.NeedsOperator },
            $"{server.Lsn}");
        return objection;
    }
}
