using System.Globalization;
using PgCluster.Engine.Configuration;
using PgCluster.Engine.Failover;
using PgCluster.Engine.Nodes;
using PgCluster.Engine.Pooling;
using PgCluster.Engine.Topology;

namespace PgCluster.Engine.Election;

/// <summary>What the winner of an election does: clients wait, it takes the leadership, is promoted and published, clients go on.</summary>
/// <param name="contacts">The keepers of the poolers.</param>
/// <param name="self">The winner.</param>
/// <param name="began">When the election began.</param>
/// <param name="clock">The same as a timestamp.</param>
internal sealed class ElectedPromotion(
    PoolerConnections contacts, ClusterConfig config, TimeProvider time, NodeConfig self, DateTimeOffset began, long clock)
{
    // A pooler on a host that is lost does not answer, and the next attempt must not wait for it.
    private static readonly TimeSpan GiveUpBudget = TimeSpan.FromMilliseconds(250);

    private readonly List<StepReport> _steps = [];

    /// <summary>Runs it, and returns what the history is to say. Null when the leadership was not available any more; nothing was changed then.</summary>
    /// <param name="ballot">The election that this node has won.</param>
    /// <param name="takeAndPromote">Takes the leadership, promotes and publishes; null when it was not available.</param>
    public async Task<OperationReport?> RunAsync(ElectionBallot ballot, Func<OperationDecision, Task<Promotion?>> takeAndPromote)
    {
        var lost = ballot.LastLeader!;
        var decided = new OperationDecision(Guid.CreateVersion7(began).ToString("n"), DecisionState.Promoted, lost.Node, self.Name);
        Step("vote", string.Join(",", ballot.Verdict!.Candidates.Select(c => c.Node)), TimeSpan.Zero, ballot.Verdict.Evidence);

        var pause = new PromotionPause(contacts, config, time, lost.Term, $"agent of {self.Name}");
        pause.Begin();
        var started = time.GetElapsedTime(clock);
        Promotion? promotion = null;
        try
        {
            promotion = await takeAndPromote(decided);
        }
        finally
        {
            // Whoever else leads by now ends the pause of the same id too; nobody may be left waiting for that.
            if (promotion is null)
            {
                using var budget = new CancellationTokenSource(GiveUpBudget, time);
                await pause.EndAsync(null, budget.Token);
            }
        }

        if (promotion is null)
        {
            return null;
        }

        Step("promote", self.Name, started, string.Create(
            CultureInfo.InvariantCulture,
            $"timeline {promotion.Timeline}, writable after {promotion.PromotedMs:0} ms, published after {promotion.PublishedMs:0.0} ms more"));
        started = time.GetElapsedTime(clock);
        using (var budget = new CancellationTokenSource(config.Failover.ResumeTimeout, time))
        {
            Step("resume", "", started, await pause.EndAsync(new PoolerTarget(new PrimaryAddress(self.Host, self.Port)), budget.Token));
        }

        return new OperationReport
        {
            Id = decided.Id,
            Kind = "takeover",
            Cluster = config.Name,
            Outcome = OperationOutcome.Succeeded,
            OldPrimary = lost.Node,
            NewPrimary = self.Name,
            Forced = true,
            Timeline = promotion.Timeline,
            Why = lost.Left is { } left ? $"{lost.Node} gave its leadership back: {left}" : $"the lease of {lost.Node} ended",
            Actor = $"agent of {self.Name}",
            StartedAt = began,
            DurationSeconds = time.GetElapsedTime(clock).TotalSeconds,
            Steps = _steps,
        };
    }

    private void Step(string name, string node, TimeSpan started, string detail) => _steps.Add(new StepReport(
        name, StepPhase.Run, node, started.TotalSeconds, (time.GetElapsedTime(clock) - started).TotalSeconds, true, detail));
}
