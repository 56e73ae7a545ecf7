using PgCluster.Engine.Configuration;
using PgCluster.Engine.State;

namespace PgCluster.Engine.Operations;

/// <summary>Takes a standby out of the cluster, once no commit waits for it.</summary>
internal sealed class RemoveNodeOperation(ClusterScope cluster, ClusterConfig file, RemoveNodeRequest request)
    : MembershipOperation(cluster, file, request.Name, request.Why, request.Actor)
{
    public override OperationPlan Decide(MembershipFacts facts) => MakePlan(MembershipChecks.Remove(facts, request), () =>
    {
        LockStep();
        if (CommitsWait)
        {
            Step("policy", $"let no commit wait for {request.Name} any more: others take its place before it goes", [Plan.From!], ToSettle,
                LeavePolicyAsync, undo: ("let commits wait for it again", TakeBackAsync));
        }

        Step(
            "remove", $"say that {request.Name} is no member any more", [request.Name], Config.Etcd.Timeout, LeaveAsync,
            pointOfNoReturn: true);
        AgentsStep("wait until every agent works without it", facts.Config.Nodes.Where(n => n.Name != request.Name));
        if (request.StopServer)
        {
            Step("stop", "its agent stops its server: wait until that streams no more", [request.Name], Options.FollowTimeout, StopAsync);
        }
    });

    private async Task<string> LeavePolicyAsync(CancellationToken cancellationToken)
    {
        // Whoever may not lead is not waited for: the leader's agent lets others take its place before it takes this one off the list.
        await WriteAsync("not to lead", now => now with { NoFailover = true, By = Actor }, cancellationToken);
        return await UnwaitedAsync(cancellationToken);
    }

    private async Task<string> LeaveAsync(CancellationToken cancellationToken)
    {
        if ((await Store.GetLeaderAsync(cancellationToken))?.Node == request.Name)
        {
            throw new PgClusterException(
                Reason.PlanStale, $"{request.Name} has taken the lead meanwhile") { Target = request.Name, IsUndoSafe = true };
        }

        return await WriteAsync(
            "no member", now => now with { NoFailover = Before?.NoFailover, Removed = true, StopServer = request.StopServer, By = Actor },
            cancellationToken);
    }

    private async Task<string> StopAsync(CancellationToken cancellationToken)
    {
        await UntilAsync(
            Options.FollowTimeout,
            reports => reports.FirstOrDefault(r => r.Postgres is { State: NodeState.Running, Role: NodeRole.Primary }) is not { } primary
                ? "no primary reports"
                : primary.Postgres.Standbys.Any(s => s.Name == request.Name) ? $"{request.Name} streams still"
                : null,
            cancellationToken);
        return $"{request.Name} streams no more";
    }
}
