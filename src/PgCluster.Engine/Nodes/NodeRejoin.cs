using System.Globalization;
using PgCluster.Engine.Leadership;
using PgCluster.Engine.Rejoin;
using PgCluster.Engine.State;

namespace PgCluster.Engine.Nodes;

/// <summary>Brings a node's server back as a standby of the leader.</summary>
internal sealed class NodeRejoin(NodeContext node)
{
    private static readonly TimeSpan BetweenCopies = TimeSpan.FromHours(1);

    private readonly RejoinPause _pause = new(node.Time);

    // When a standby that served reads was stopped for a new copy in vain; 0 for never.
    private long _copyFailedAt;

    // The latest term in which this server streamed from the leader.
    private string? _streamedIn;

    /// <summary>Notes that the server streams from the leader: a timeline that it begins later in this term was never the cluster's.</summary>
    public void NoteStreaming(NodeSituation situation, UpstreamAddress leader) =>
        _streamedIn = situation.Server.UpstreamAddress == NodeContext.TextOf(leader) ? situation.Leader!.Term : _streamedIn;

    /// <summary>Brings the server back as a standby of the leader: it follows, or what only it has is taken back, or it starts from a new copy.</summary>
    public async Task RunAsync(NodeSituation situation, CancellationToken cancellationToken)
    {
        if (_pause.IsOn(situation.Leader!.Term))
        {
            return;
        }

        var began = node.History.Now;
        var leader = node.LeaderOf(situation);
        var rules = node.Config.Rejoin;
        var plan = RejoinRule.DecideForAgent(
            await node.Server.StandbySource.InspectAsync(leader, cancellationToken),
            new RejoinOptions { AllowRewind = rules.Rewind, AllowClone = rules.BaseBackup, KeepCopy = rules.KeepCopy },
            _streamedIn == situation.Leader.Term ? int.MaxValue : situation.LastLeader?.ReplacedTimeline ?? 0,
            node.HasRewrittenWal);
        node.StrandedSince = 0;
        if (plan.Method == RejoinMethod.Impossible)
        {
            NodeLog.NeedsRepair(node.Logger, leader.Name, plan.Why);
            node.LastFailure = $"it cannot replicate from {leader.Name}: {plan.Why}";
            Record(plan, new RejoinOutcome(plan.Method, null), situation.Leader!, began);
            return;
        }

        // It serves reads as it is: where it cannot be copied (a full disk) it is not stopped for that again and again.
        var serves = plan.Method == RejoinMethod.Clone && situation.Server.State == NodeState.NotStreaming;
        if (serves && _copyFailedAt != 0 && node.Time.GetElapsedTime(_copyFailedAt) < BetweenCopies)
        {
            return;
        }

        RejoinOutcome outcome;
        try
        {
            outcome = await BringBackAsync(plan, leader, rules.BaseBackup, situation.Server.Data != DataDirectoryState.Empty, cancellationToken);
        }
        catch (PgClusterException e) when (e.Reason != Reason.PlanStale)
        {
            _copyFailedAt = serves ? node.Time.GetTimestamp() : _copyFailedAt;
            node.LastFailure = NodeContext.InOneLine(e.Message);
            NodeLog.RejoinFailed(node.Logger, leader.Name, plan.Method, _pause.Fail(situation.Leader!.Term, plan.Method != RejoinMethod.Follow).TotalSeconds);
            throw;
        }

        // A standby that streams again as before is no news.
        if (outcome.Method != RejoinMethod.Follow || situation.Server.Role == NodeRole.Primary)
        {
            Record(plan, outcome, situation.Leader!, began);
        }
    }

    /// <summary>What <see cref="RejoinRule"/> decides by, and what a new copy would bring over where the upstream says so.</summary>
    public async Task<RejoinInspection> InspectAsync(UpstreamAddress upstream, CancellationToken cancellationToken)
    {
        var situation = await node.Server.StandbySource.InspectAsync(upstream, cancellationToken);
        try
        {
            return new RejoinInspection(situation, await node.Server.StandbySource.GetCopySizeAsync(upstream, cancellationToken));
        }
        catch (PgClusterException)
        {
            // A number to go by, and nothing that is decided by it.
            return new RejoinInspection(situation, null);
        }
    }

    /// <summary>Does what was ordered and no more; see <see cref="ICommonNodeAgent.RejoinAsync"/>.</summary>
    public async Task<RejoinOutcome> RunAsync(UpstreamAddress upstream, RejoinOrder order, CancellationToken cancellationToken)
    {
        if (node.Lease.IsHeld)
        {
            throw new PgClusterException(Reason.PlanStale, $"{node.Self.Name} leads by now") { Target = node.Self.Name };
        }

        var situation = await node.Server.StandbySource.InspectAsync(upstream, cancellationToken);
        var plan = RejoinRule.Decide(situation, order.Options);
        return order.Against(plan) is { } against
            ? throw new PgClusterException(Reason.PlanStale, $"{node.Self.Name}: {against}") { Target = node.Self.Name }
            : await BringBackAsync(plan, upstream, order.MayClone, situation.Node.HasData, cancellationToken);
    }

    private async Task<RejoinOutcome> BringBackAsync(RejoinPlan plan, UpstreamAddress leader, bool mayClone, bool hasData, CancellationToken cancellationToken)
    {
        NodeLog.Rejoining(node.Logger, leader.Name, plan.Method, plan.Why);
        if (plan.Method != RejoinMethod.Follow && hasData)
        {
            // Whatever becomes of this: a later look may go on with it.
            node.Intend(i => i.Stop());
            await node.Server.Process.StopAsync(ShutdownMode.Fast, cancellationToken);
        }

        var outcome = await ComeBackUnlessReplacedAsync(plan, leader, mayClone, cancellationToken);
        _pause.End();
        node.LastFailure = null;
        node.HasRewrittenWal = false;
        node.StrandedSince = 0;
        node.Intend(i => i.Started());
        node.Wake();
        return outcome;
    }

    /// <summary>Comes back, or gives up when another node leads: the one that is copied from may be gone, and this agent does nothing else meanwhile.</summary>
    private async Task<RejoinOutcome> ComeBackUnlessReplacedAsync(RejoinPlan plan, UpstreamAddress leader, bool mayClone, CancellationToken cancellationToken)
    {
        using var end = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var work = ComeBackAsync(plan, leader, mayClone, end.Token);
        var replaced = UntilAnotherLeadsAsync(leader.Name, end.Token);
        await Task.WhenAny(work, replaced);
        await end.CancelAsync();
        var successor = await replaced;
        try
        {
            return await work;
        }
        catch (OperationCanceledException) when (successor is not null)
        {
            throw new PgClusterException(Reason.PlanStale, $"{node.Self.Name} was being brought back behind {leader.Name}, and {successor} leads by now") { Target = node.Self.Name };
        }
    }

    /// <summary>The node that leads instead of <paramref name="source"/>, as soon as there is one; null when the wait was ended.</summary>
    private async Task<string?> UntilAnotherLeadsAsync(string source, CancellationToken cancellationToken)
    {
        while (true)
        {
            try
            {
                await Task.Delay(node.Config.Agent.ProbeInterval, node.Time, cancellationToken);
                if (await node.Store.GetLeaderAsync(cancellationToken) is { } leader && leader.Node != source)
                {
                    return leader.Node;
                }
            }
            catch (PgClusterException)
            {
                // Who leads is not known now: asked again.
            }
            catch (OperationCanceledException)
            {
                return null;
            }
        }
    }

    private async Task<RejoinOutcome> ComeBackAsync(RejoinPlan plan, UpstreamAddress leader, bool mayClone, CancellationToken cancellationToken)
    {
        if (plan.Method == RejoinMethod.Rewind)
        {
            try
            {
                var rewound = await node.Server.StandbySource.RewindAsync(leader, plan.KeepCopy, cancellationToken);
                await node.Server.Replication.FollowAsync(leader, cancellationToken);
                return new RejoinOutcome(RejoinMethod.Rewind, rewound.KeptDirectory);
            }
            catch (PgClusterException e) when (mayClone)
            {
                NodeLog.RewindFailed(node.Logger, e.Message);

                // It may have come as far as to start.
                await node.Server.Process.StopAsync(ShutdownMode.Fast, cancellationToken);
            }
        }

        if (plan.Method == RejoinMethod.Follow)
        {
            await node.Server.Replication.FollowAsync(leader, cancellationToken);
            return new RejoinOutcome(RejoinMethod.Follow, null);
        }

        var cloned = await node.Server.StandbySource.CloneAsync(leader, plan.KeepCopy, null, cancellationToken);
        return new RejoinOutcome(RejoinMethod.Clone, cloned.KeptDirectory);
    }

    private void Record(RejoinPlan plan, RejoinOutcome outcome, LeaderRecord leader, (DateTimeOffset At, long Clock) began)
    {
        var (method, kept) = (outcome.Method, outcome.KeptDirectory is { } directory ? $"; what was discarded is kept in {directory}" : "");
        var loss = method is RejoinMethod.Rewind or RejoinMethod.Clone
            ? string.Create(CultureInfo.InvariantCulture, $"; {plan.DiscardedBytes?.ToString(CultureInfo.InvariantCulture) ?? "an unknown number of"} bytes of its WAL were given up")
            : "";
        var report = node.History.Describe("rejoin", $"{node.Self.Name} {plan.Why}{loss}{kept}", began);
        report = report with
        {
            Outcome = method == RejoinMethod.Impossible ? OperationOutcome.NeedsOperator : OperationOutcome.Succeeded,
            NewPrimary = leader.Node,
            Steps = [new StepReport(method.ToString().ToLowerInvariant(), StepPhase.Run, node.Self.Name, 0, report.DurationSeconds, method != RejoinMethod.Impossible, plan.Why)],
        };
        if (method == RejoinMethod.Impossible)
        {
            // It is found again at every look, and not always in the same words: they name positions, which move.
            node.History.AddOnce(report, leader.Term);
        }
        else
        {
            node.History.Add(report);
        }
    }
}
