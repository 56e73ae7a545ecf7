using System.Globalization;
using PgCluster.Engine.Node;

namespace PgCluster.Engine.Leadership;

/// <summary>Times the steps of an automatic failover, and writes its entry in the history.</summary>
internal sealed class FailoverReport(NodeContext node, ElectionBallot ballot)
{
    private readonly List<StepReport> _steps = [];
    private TimeSpan _lastEnd;
    private int _timeline;

    /// <summary>When the election began.</summary>
    public (DateTimeOffset At, long Clock) Began { get; } = node.History.Now;

    /// <summary>The id of the history entry, and of the decision in etcd.</summary>
    public string Id => field ??= Guid.CreateVersion7(Began.At).ToString("n");

    public void Voted() => Step("vote", string.Join(",", ballot.Verdict!.Candidates.Select(c => c.Node)), ballot.Verdict.Evidence);

    public void Promoted(Promotion promotion)
    {
        _timeline = promotion.Timeline;
        Step("promote", node.Self.Name, string.Create(
            CultureInfo.InvariantCulture,
            $"timeline {_timeline}, writable after {promotion.PromotedMs:0} ms, published in etcd {promotion.PublishedMs:0.0} ms later"));
    }

    public void Resumed(string poolers) => Step("resume", "", poolers);

    public Task WriteAsync(CancellationToken cancellationToken)
    {
        var lost = ballot.LastLeader!;
        var why = lost.DescribeLoss();
        var report = node.History.Describe(OperationKinds.Takeover, why, Began) with
        {
            Id = Id,
            Node = null,
            OldPrimary = lost.Node,
            NewPrimary = node.Self.Name,
            Forced = true,
            Timeline = _timeline,
            Steps = _steps,
        };
        NodeLog.TakenOver(node.Logger, lost.Node, lost.Left ?? "its leader lease expired", report.DurationSeconds * 1000);
        node.History.Add(report);
        return node.History.WriteAsync(cancellationToken);
    }

    private void Step(string name, string nodes, string detail)
    {
        var began = _lastEnd;
        _lastEnd = node.Time.GetElapsedTime(Began.Clock);
        _steps.Add(new StepReport(name, StepPhase.Run, nodes, began.TotalSeconds, (_lastEnd - began).TotalSeconds, true, detail));
    }
}
