using PgCluster.Engine.Configuration;
using PgCluster.Engine.Rules;
using PgCluster.Engine.State;

namespace PgCluster.Engine.Agent;

/// <summary>
/// One look at who may lead next: what the store says, the votes of all agents, and the verdict. Whoever wins takes the leadership only if
/// the store still says what it said here.
/// </summary>
internal sealed class ElectionBallot(ClusterState state)
{
    // A node that is slow must not hold up a takeover that needs nothing of it.
    private static readonly TimeSpan GraceForTheRest = TimeSpan.FromMilliseconds(250);

    /// <summary>What the store said. An election may be held only when nobody leads, or the leader has been silent for too long.</summary>
    public ClusterState State => state;

    /// <summary>Who led last.</summary>
    public LastLeader? LastLeader { get; private set; } = state.LastLeader;

    /// <summary>See <see cref="Rules.CommitQuorum.RecordsAreOutdated"/>.</summary>
    public bool RecordsAreOutdated { get; init; }

    /// <summary>The node that holds the election. Its vote is always awaited: it may be the last leader, and the only candidate.</summary>
    public string? Holder { get; init; }

    /// <summary>What makes a takeover void when it does not hold any more.</summary>
    public IReadOnlyList<StoreCondition> Unchanged =>
        [
            state.Unchanged(StoreKeys.LastLeader), state.Unchanged(StoreKeys.Operation), state.Unchanged(StoreKeys.Synchronous),
            state.Unchanged(StoreKeys.Cluster)
        ];

    /// <summary>The verdict; null before <see cref="VoteAsync"/>.</summary>
    public ElectionVerdict? Verdict { get; private set; }

    /// <summary>The standbys that have voted: whoever wins can count on them; null before <see cref="VoteAsync"/>.</summary>
    public IReadOnlyList<string>? Voters { get; private set; }

    /// <summary>Reads the store.</summary>
    public static async Task<ElectionBallot> ReadAsync(IClusterStore store, ClusterConfig config, CancellationToken cancellationToken) =>
        new(await ClusterState.ReadAsync(store, config, cancellationToken));

    /// <summary>For a rehearsal: as if the last leader had been guarded, which a mode without automatic failover leaves out.</summary>
    public ElectionBallot AsGuarded()
    {
        LastLeader = LastLeader is { } last ? last with { Unguarded = false } : null;
        return this;
    }

    /// <summary>The verdict of an election among these reports. No agent is asked, and no standby is detached.</summary>
    /// <param name="isHealthy">The observers' verdict on a node; null when there is none.</param>
    public ElectionVerdict Rehearse(ClusterConfig config, IReadOnlyList<NodeReport> reports, Func<string, bool?> isHealthy) =>
        Decide(config, node => (reports.FirstOrDefault(r => r.Name == node.Name), "its agent has not reported"), isHealthy);

    /// <summary>Asks every agent for its vote, all at once, and decides.</summary>
    /// <param name="ask">Asks one node.</param>
    /// <param name="lost">A node that is not asked, because this is about its loss; null for none.</param>
    /// <param name="isHealthy">The observers' verdict on a node; null when there is none.</param>
    /// <param name="time">The clock of the budgets.</param>
    public async Task<ElectionVerdict> VoteAsync(
        ClusterConfig config, Func<NodeConfig, CancellationToken, Task<NodeReport>> ask, string? lost, Func<string, bool?> isHealthy,
        TimeProvider time,
        CancellationToken cancellationToken)
    {
        var budget = new TimeLimit(config.Failover.HealthCheckTimeout, time, cancellationToken);
        var asked = config.Nodes.Select(n => (Node: n,
            Answer: n.Name == lost
                ? Task.FromResult<(NodeReport? Report, string Silence)>((null, "it is the leader that would be replaced"))
                : AskAsync(n, ask, budget.Token)))
            .ToArray();

        // Votes that are still open after the verdict keep their deadline: each holds its agent's gate.
        _ = Task.WhenAll(asked.Select(a => a.Answer))
            .ContinueWith(_ => budget.Dispose(), CancellationToken.None, TaskContinuationOptions.None, TaskScheduler.Default);

        // Nothing that a lost leader or a node that all observers miss could say is worth waiting for, except of one that nobody but itself
        // may follow.
        var needed = Task.WhenAll(asked
            .Where(a => RecordsAreOutdated || a.Node.Name == Holder
                || (a.Node.Name == LastLeader?.Node ? LastLeader.MayStillRun : isHealthy(a.Node.Name) != false))
            .Select(a => a.Answer));
        var first = await Task.WhenAny(needed, EnoughAsync());
        if (first != needed)
        {
            await Task.WhenAny(needed, Task.Delay(GraceForTheRest, time, cancellationToken));
        }

        cancellationToken.ThrowIfCancellationRequested();
        Voters =
        [
            .. asked.Where(a => a.Answer.IsCompletedSuccessfully && a.Answer.Result.Report?.Postgres.Role == NodeRole.Standby)
                .Select(a => a.Node.Name)
        ];
        return Verdict = DecideNow();

        ElectionVerdict DecideNow() => Decide(
            config,
            node => asked.Single(a => a.Node.Name == node.Name).Answer is { IsCompletedSuccessfully: true } answer
                ? answer.Result
                : (null, "its agent has not responded yet"),
            isHealthy);

        async Task EnoughAsync()
        {
            var left = asked.Select(a => (Task)a.Answer).ToList();
            while (left.Count > 0 && DecideNow() is not { Winner: not null, Vouched: true, Source: null })
            {
                left.Remove(await Task.WhenAny(left));
            }
        }
    }

    private ElectionVerdict Decide(
        ClusterConfig config, Func<NodeConfig, (NodeReport? Report, string Silence)> answerOf, Func<string, bool?> isHealthy)
    {
        return ElectionRule.Decide(new ElectionSituation(
            [.. config.Nodes.Select(Voter)], LastLeader, state.Synchronous, config.Failover.DataLossLimit)
        {
            Mode = config.Synchronous.Mode,
            RecordsAreOutdated = RecordsAreOutdated || config.Nodes.Any(n => answerOf(n).Report?.RecordsAreOutdated == true),
        });

        ElectionNode Voter(NodeConfig node)
        {
            var (report, silence) = answerOf(node);
            var barred = node.NoFailover ? "it is marked no_failover"
                : state.SuspendedNodes.TryGetValue(node.Name, out var suspended) ? $"it is {suspended}"
                : report?.CannotLead;
            return new(node.Name, node.FailureDomain, node.Weight, report?.Postgres, silence, barred, isHealthy(node.Name));
        }
    }

    private static async Task<(NodeReport? Report, string Silence)> AskAsync(
        NodeConfig node, Func<NodeConfig, CancellationToken, Task<NodeReport>> ask, CancellationToken cancellationToken)
    {
        try
        {
            return (await ask(node, cancellationToken).WaitAsync(cancellationToken), "");
        }
        catch (PgClusterException e)
        {
            return (null, $"its agent does not respond: {e.Message}");
        }
        catch (OperationCanceledException)
        {
            return (null, "its agent did not respond within failover.health_check_timeout");
        }
    }
}
