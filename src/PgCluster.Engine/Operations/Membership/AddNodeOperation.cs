using PgCluster.Engine.Configuration;
using PgCluster.Engine.State;

namespace PgCluster.Engine.Operations;

/// <summary>Makes a host a member; its own agent makes the copy.</summary>
internal sealed class AddNodeOperation(ClusterScope cluster, ClusterConfig file, AddNodeRequest request)
    : MembershipOperation(cluster, file, request.Name, request.Why, request.Actor)
{
    public override OperationPlan Decide(MembershipFacts facts) => MakePlan(MembershipChecks.Add(facts, request), () =>
    {
        Step("member", $"make {request.Name} at {request.Host}:{request.Port} a member", [request.Name], Options.LockTimeout,
            WriteLocked("a member", _ => MembershipChecks.RecordOf(request)), undo: ("take that back", TakeBackAsync));
        AgentsStep("wait until every agent works with it", facts.Config.Nodes);
        if (request.Wait)
        {
            Step("stream", $"wait until its agent has made {request.DataDirectory} a copy of {Plan.From} and it streams", [request.Name],
                request.Timeout, StreamAsync);
        }
    });

    private async Task<string> StreamAsync(CancellationToken cancellationToken)
    {
        await UntilAsync(
            request.Timeout,
            reports =>
            {
                if (reports.FirstOrDefault(r => r.Name == request.Name) is not { } own)
                {
                    return $"its agent has not reported: start pgcluster supervise --node {request.Name} there";
                }

                if (own.Postgres is { State: NodeState.Foreign } or { Data: DataDirectoryState.Other })
                {
                    throw new PgClusterException(Reason.ForeignServer, own.Postgres.Evidence) { Target = request.Name };
                }

                if (own.Postgres is { Data: DataDirectoryState.Empty, CopyObstacle: { } obstacle })
                {
                    throw new PgClusterException(
                        Reason.InvalidConfiguration, $"{request.Name} gets no base backup: {obstacle}") { Target = request.Name };
                }

                var streams = own.Postgres is { State: NodeState.Running, Role: NodeRole.Standby }
                    && reports.Any(r => r.Postgres is { State: NodeState.Running, Role: NodeRole.Primary } primary
                        && primary.Standbys.Any(s => s.Name == request.Name && s.State == "streaming"));
                return streams ? null : own.Postgres.Evidence;
            },
            cancellationToken);
        return $"{request.Name} streams";
    }
}
