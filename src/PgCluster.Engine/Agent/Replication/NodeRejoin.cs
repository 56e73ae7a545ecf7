using System.Globalization;
using PgCluster.Engine.Rules;
using PgCluster.Engine.State;

namespace PgCluster.Engine.Agent;

/// <summary>Brings a node's server back as a standby of the leader.</summary>
internal sealed class NodeRejoin(NodeContext node)
{
    private const int MostFollowsInVain = 3;
    private static readonly TimeSpan BetweenCopies = TimeSpan.FromHours(1);

    private readonly RejoinPause _pause = new(node.Time);

    // When a standby that served reads was stopped for a new copy in vain; 0 for never.
    private long _copyFailedAt;

    // The latest term in which this server streamed from the leader.
    private string? _streamedIn;

    // How often the standby was pointed to the leader, with nothing known against it, since it last streamed.
    private int _followsInVain;

    // False while a base backup, also one of a previous agent, may have left a directory beside the data directory.
    private bool _isCleanedUp;

    /// <summary>Keeps a running standby pointed to the leader.</summary>
    public async Task FollowAsync(NodeSituation situation, CancellationToken cancellationToken)
    {
        var leader = node.LeaderOf(situation);
        var streams = situation.Server.UpstreamAddress == NodeContext.TextOf(leader);
        if (streams)
        {
            // A timeline that the server begins later in this term was never the cluster's.
            (_streamedIn, _followsInVain) = (situation.Leader!.Term, 0);

            // A cancelled job may have started it.
            node.Intend(i => i.Started());
        }

        if (!streams || (leader.Slot is { } slot && slot != situation.Server.UpstreamSlot))
        {
            await node.RepointAsync(leader, cancellationToken);
        }
        else if (!_isCleanedUp)
        {
            await node.Server.StandbySource.CleanUpAfterRejoinAsync(cancellationToken);
            _isCleanedUp = true;
        }
    }

    /// <summary>Chooses between a start, a rewind and a base backup, and starts that job.</summary>
    public async Task BeginAsync(NodeSituation situation, CancellationToken cancellationToken)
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
            AskForRepair(plan, situation.Leader, began);
            return;
        }

        // Positions do not show everything: the leader may have written other WAL at the same ones, after its disk lost some.
        if (plan.Method == RejoinMethod.Follow && situation.Server.State == NodeState.NotStreaming && ++_followsInVain == MostFollowsInVain)
        {
            const string Why = "it is not streaming, although its WAL is not ahead of the primary's; check its PostgreSQL log, "
                + "and run Repair-PgClusterNode -Method Clone if the log reports an invalid WAL record";
            AskForRepair(new(RejoinMethod.Impossible, Why), situation.Leader, began);
        }

        // It serves reads as it is: where it cannot be copied (a full disk) it is not stopped for that again and again.
        var serves = plan.Method == RejoinMethod.Clone && situation.Server.State == NodeState.NotStreaming;
        if (serves && _copyFailedAt != 0 && node.Time.GetElapsedTime(_copyFailedAt) < BetweenCopies)
        {
            return;
        }

        var (term, hasData) = (situation.Leader.Term, situation.Server.Data != DataDirectoryState.Empty);
        node.Jobs.Start(KindOf(plan), leader.Name, async (job, token) =>
        {
            try
            {
                var outcome = await BringBackAsync(job, plan, leader, rules.BaseBackup, hasData, token);

                // A standby that streams again as before is no news.
                if (outcome.Method != RejoinMethod.Follow || situation.Server.Role == NodeRole.Primary)
                {
                    Record(plan, outcome, situation.Leader, began);
                }
            }
            catch (PgClusterException e) when (e.Reason != Reason.PlanStale)
            {
                _copyFailedAt = serves ? node.Time.GetTimestamp() : _copyFailedAt;
                node.LastFailure = NodeContext.InOneLine(e.Message);
                NodeLog.RejoinFailed(
                    node.Logger, leader.Name, plan.Method, _pause.Fail(term, plan.Method != RejoinMethod.Follow).TotalSeconds);
                throw;
            }
            catch (OperationCanceledException) when (job.Cancellation is { ByOperator: true } cancellation)
            {
                node.LastFailure = $"the {job.Info.Kind} was cancelled: {cancellation.Why}";
                NodeLog.RejoinFailed(node.Logger, leader.Name, plan.Method, _pause.Cancel(term).TotalSeconds);
                throw;
            }
        }, cancellationToken);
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

    /// <summary>
    /// Starts the job that was ordered and no more, under the gate. The inner task is its end, to be awaited outside the gate.
    /// </summary>
    public async Task<Task<RejoinOutcome>> BeginAsync(UpstreamAddress upstream, RejoinOrder order, CancellationToken cancellationToken)
    {
        if (node.Lease.IsHeld)
        {
            throw new PgClusterException(Reason.PlanStale, $"{node.Self.Name} has become the leader") { Target = node.Self.Name };
        }

        var situation = await node.Server.StandbySource.InspectAsync(upstream, cancellationToken);
        var plan = RejoinRule.Decide(situation, order.Options);
        if (order.Against(plan) is { } against)
        {
            throw new PgClusterException(Reason.PlanStale, $"{node.Self.Name}: {against}") { Target = node.Self.Name };
        }

        await node.Jobs.CancelAsync("an operator requested a repair");
        RejoinOutcome? outcome = null;
        var running = node.Jobs.Start(
            KindOf(plan), upstream.Name,
            async (job, token) => outcome = await BringBackAsync(job, plan, upstream, order.MayClone, situation.Node.HasData, token),
            cancellationToken);
        return UntilEndedAsync();

        async Task<RejoinOutcome> UntilEndedAsync()
        {
            await running.CompleteAsync();
            return outcome!;
        }
    }

    private static string KindOf(RejoinPlan plan) => plan.Method switch
    {
        RejoinMethod.Rewind => JobKinds.Rewind,
        RejoinMethod.Clone => JobKinds.BaseBackup,
        _ => JobKinds.Start,
    };

    private async Task<RejoinOutcome> BringBackAsync(
        RunningJob job, RejoinPlan plan, UpstreamAddress leader, bool mayClone, bool hasData, CancellationToken cancellationToken)
    {
        NodeLog.Rejoining(node.Logger, leader.Name, plan.Method, plan.Why);
        _isCleanedUp = false;

        // If this fails, a later round continues it. A new base backup that has not started looks like a server that an operator stopped.
        node.Intend(i => plan.Method == RejoinMethod.Follow ? i.TakeCharge() : i.Stop());
        if (plan.Method != RejoinMethod.Follow && hasData)
        {
            await node.Server.Process.StopAsync(ShutdownMode.Fast, cancellationToken);
        }

        var outcome = await ComeBackAsync(job, plan, leader, mayClone, cancellationToken);
        _pause.End();
        node.LastFailure = null;
        node.HasRewrittenWal = false;
        node.StrandedSince = 0;
        node.Jobs.NoteStarted(job);
        return outcome;
    }

    private async Task<RejoinOutcome> ComeBackAsync(
        RunningJob job, RejoinPlan plan, UpstreamAddress leader, bool mayClone, CancellationToken cancellationToken)
    {
        if (plan.Method == RejoinMethod.Rewind)
        {
            try
            {
                var rewound = await node.Server.StandbySource.RewindAsync(leader, plan.KeepCopy, cancellationToken, job.Report);
                await node.Server.Replication.FollowAsync(leader, cancellationToken);
                return new RejoinOutcome(RejoinMethod.Rewind, rewound.KeptDirectory);
            }
            catch (PgClusterException e) when (mayClone)
            {
                NodeLog.RewindFailed(node.Logger, e.Message);
                job.ContinueAs(JobKinds.BaseBackup);

                // It may have come as far as to start.
                await node.Server.Process.StopAsync(ShutdownMode.Fast, cancellationToken);
            }
        }

        if (plan.Method == RejoinMethod.Follow)
        {
            await node.Server.Replication.FollowAsync(leader, cancellationToken);
            return new RejoinOutcome(RejoinMethod.Follow, null);
        }

        var cloned = await node.Server.StandbySource.CloneAsync(leader, plan.KeepCopy, null, cancellationToken, job.Report);
        return new RejoinOutcome(RejoinMethod.Clone, cloned.KeptDirectory);
    }

    private void AskForRepair(RejoinPlan plan, LeaderRecord leader, (DateTimeOffset At, long Clock) began)
    {
        NodeLog.NeedsRepair(node.Logger, leader.Node, plan.Why);
        node.LastFailure = $"cannot replicate from {leader.Node}: {plan.Why}";
        Record(plan, new RejoinOutcome(plan.Method, null), leader, began);
    }

    private void Record(RejoinPlan plan, RejoinOutcome outcome, LeaderRecord leader, (DateTimeOffset At, long Clock) began)
    {
        var (method, kept) = (outcome.Method, outcome.KeptDirectory is { } directory ? $"; the discarded data is in {directory}" : "");
        var loss = method is RejoinMethod.Rewind or RejoinMethod.Clone
            ? string.Create(
                CultureInfo.InvariantCulture,
                $"; {plan.DiscardedBytes?.ToString(CultureInfo.InvariantCulture) ?? "an unknown number of"} bytes of its WAL "
                    + $"were discarded")
            : "";
        var report = node.History.Describe(OperationKinds.Rejoin, $"{node.Self.Name}: {plan.Why}{loss}{kept}", began);
        report = report with
        {
            Outcome = method == RejoinMethod.Impossible ? OperationOutcome.NeedsOperator : OperationOutcome.Succeeded,
            NewPrimary = leader.Node,
            Steps =
            [
                new StepReport(
                    method.ToString().ToLowerInvariant(), StepPhase.Run, node.Self.Name, 0, report.DurationSeconds,
                    method != RejoinMethod.Impossible, plan.Why)
            ],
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
