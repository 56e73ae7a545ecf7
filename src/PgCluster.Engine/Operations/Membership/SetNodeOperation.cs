using PgCluster.Engine.Configuration;

namespace PgCluster.Engine.Operations;

/// <summary>Changes the settings of a member that were asked for; the others stay.</summary>
internal sealed class SetNodeOperation(ClusterScope cluster, ClusterConfig file, SetNodeRequest request)
    : MembershipOperation(cluster, file, request.Name, request.Why, request.Actor)
{
    protected override string NothingToDo => $"nothing of {request.Name} would change";

    public override OperationPlan Decide(MembershipFacts facts) => MakePlan(MembershipChecks.Set(facts, request), () =>
    {
        var (node, changed) = (facts.Config.Node(request.Name), facts.After(request).Node(request.Name));
        if (NodeSettings.Differences(node, changed) is { Count: > 0 } differences)
        {
            Step("set", string.Join(", ", differences), [node.Name], Options.LockTimeout,
                WriteLocked("so", now => NodeSettings.Change(now, MembershipChecks.RecordOf(request))),
                undo: ("take that back", TakeBackAsync));
            AgentsStep("wait until every agent works with it", facts.Config.Nodes);
        }

        if (changed.NoFailover && !node.NoFailover && CommitsWait && Plan.From is { } primary && primary != node.Name)
        {
            Step("synchronous", $"wait until no commit waits for {node.Name} any more: others take its place before it goes", [primary],
                ToSettle, UnwaitedAsync);
        }
    });

    protected override async Task<OperationReport> RunStepsAsync(IOperationObserver? observer, CancellationToken cancellationToken)
    {
        var report = await base.RunStepsAsync(observer, cancellationToken);
        return report with { Why = $"{request.Name}: {Plan.Steps[0].Description}{(request.Why.Length > 0 ? $"; {request.Why}" : "")}" };
    }
}
