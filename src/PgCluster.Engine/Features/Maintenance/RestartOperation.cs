using PgCluster.Engine.Operations;

namespace PgCluster.Engine.Features.Maintenance;

/// <summary>Restarts the servers that an operator has chosen.</summary>
internal sealed class RestartOperation(ClusterScope cluster, RestartRequest request)
    : RollingRestartOperation(cluster, request.Why, request.Actor)
{
    protected override string NothingToDo => "there is nothing to restart";

    public override async Task<OperationPlan> PlanAsync(CancellationToken cancellationToken) =>
        Decide(await Observer.ObserveForRestartAsync(cancellationToken));

    public OperationPlan Decide(ClusterView view)
    {
        var (judged, sequence) = RestartChecks.Assess(view, request, Options);
        return CreatePlan(judged, () =>
        {
            if (Plan.Node is not null)
            {
                LockAndRecheckSteps(view);
                RestartSteps(view, sequence, isIrreversible: true);
            }
        });
    }
}
