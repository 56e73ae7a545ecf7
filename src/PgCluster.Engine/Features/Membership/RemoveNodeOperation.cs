using PgCluster.Engine.Features.VirtualAddress;
using PgCluster.Engine.Operations;

namespace PgCluster.Engine.Features.Membership;

/// <summary>Takes a standby out of the cluster, once no commit waits for it.</summary>
internal sealed class RemoveNodeOperation(ClusterScope cluster, ClusterConfig file, RemoveNodeRequest request)
    : MembershipOperation(cluster, file, request.Name, request.Why, request.Actor)
{
    public override OperationPlan Decide(MembershipFacts facts) => CreatePlan(MembershipChecks.Remove(facts, request), () =>
    {
        LockStep();
        if (CommitsWait)
        {
            Step("policy", $"replace {request.Name} as a synchronous standby", [Plan.From!], ToSettle,
                LeavePolicyAsync, undo: ("allow it to be a synchronous standby again", RevertAsync));
        }

        var address = new AddressMove(Cluster, facts.View, request.Name);
        Step(AddressMove.Name, AddressMove.Text, address.Nodes, address.Timeout, async cancellationToken =>
        {
            await Peers.Address(request.Name).LeaveAsync(cancellationToken);
            return await address.WaitAsync(cancellationToken);
        });
        Step(
            "remove", $"remove {request.Name} from the node list in etcd", [request.Name], Config.Etcd.Timeout, LeaveAsync,
            pointOfNoReturn: true);
        AgentsStep("wait until every agent has loaded the new node list", facts.Config.Nodes.Where(n => n.Name != request.Name));
        if (request.StopServer)
        {
            Step("stop", "wait until the node's agent has stopped PostgreSQL", [request.Name], Options.FollowTimeout, StopAsync);
        }
    });

    private async Task<string> LeavePolicyAsync(CancellationToken cancellationToken)
    {
        // A no_failover node cannot be a synchronous standby, so the leader's agent adds a replacement and then removes this node.
        await WriteAsync("marked no_failover", now => now with { NoFailover = true, By = Actor }, cancellationToken);
        return await WaitUntilNotSynchronousAsync(cancellationToken);
    }

    private async Task<string> LeaveAsync(CancellationToken cancellationToken)
    {
        if ((await Store.GetLeaderAsync(cancellationToken))?.Node == request.Name)
        {
            throw new PgClusterException(
                Reason.PlanStale, $"{request.Name} became the leader after planning") { Target = request.Name, IsUndoSafe = true };
        }

        // Restore no_failover, which the step "policy" has set only for the removal.
        return await WriteAsync(
            "removed", now => now with { NoFailover = Before?.NoFailover, Removed = true, StopServer = request.StopServer, By = Actor },
            cancellationToken);
    }

    private async Task<string> StopAsync(CancellationToken cancellationToken)
    {
        await UntilAsync(
            Options.FollowTimeout,
            reports =>
            {
                var primary = reports.FirstOrDefault(r => r.Postgres is { State: NodeState.Running, Role: NodeRole.Primary });
                if (primary is null)
                {
                    return "no agent reports a running primary";
                }

                return primary.Postgres.Standbys.Any(s => s.Name == request.Name) ? $"{request.Name} is still streaming" : null;
            },
            cancellationToken);
        return $"{request.Name} has stopped streaming";
    }
}
