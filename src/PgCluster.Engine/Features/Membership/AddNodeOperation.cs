using PgCluster.Engine.Features.Settings;
using PgCluster.Engine.Node;
using PgCluster.Engine.Operations;
using PgCluster.Engine.Replication;

namespace PgCluster.Engine.Features.Membership;

/// <summary>Adds a host as a member. Its own agent takes the base backup.</summary>
internal sealed class AddNodeOperation(ClusterScope cluster, ClusterConfig file, AddNodeRequest request)
    : MembershipOperation(cluster, file, request.Name, request.Why, request.Actor)
{
    public override OperationPlan Decide(MembershipFacts facts) => CreatePlan(MembershipChecks.Add(facts, request), () =>
    {
        Step("member", $"add {request.Name} at {request.Host}:{request.Port} to the cluster", [request.Name], Options.LockTimeout,
            WriteLocked("added", Change), undo: ("revert the change", RevertAsync));
        AgentsStep("wait until every agent has loaded the new node list", facts.Config.Nodes);
        if (request.Wait)
        {
            Step("stream", $"wait until the node has a base backup of {Plan.From} in {request.DataDirectory} and streams", [request.Name],
                request.Timeout, StreamAsync);
        }
    });

    protected override async Task PrepareWriteAsync(CancellationToken cancellationToken)
    {
        if (!request.Relocates)
        {
            await NodeSettingsRemoval.RunAsync(Store, request.Name, Token, cancellationToken);
        }
    }

    /// <summary>The new record of the member. With Relocates, the member exists already, and only its addresses change.</summary>
    private MemberRecord Change(MemberRecord stored) => request.Relocates
        ? stored with { Host = request.Host, Agent = request.Agent, Http = request.Http, By = request.Actor }
        : MembershipChecks.RecordOf(request);

    private async Task<string> StreamAsync(CancellationToken cancellationToken)
    {
        var slots = new SlotWait(Cluster, request.Timeout);
        await UntilAsync(
            request.Timeout,
            reports =>
            {
                if (reports.FirstOrDefault(r => r.Name == request.Name) is not { } own)
                {
                    return $"the node's agent has not reported; start pgcluster supervise --node {request.Name} on that host";
                }

                if (own.Postgres is { State: NodeState.Foreign } or { Data: DataDirectoryState.Other })
                {
                    throw new PgClusterException(Reason.ForeignServer, own.Postgres.Evidence) { Target = request.Name };
                }

                if (own.Postgres is { Data: DataDirectoryState.Empty, CopyObstacle: { } obstacle })
                {
                    throw new PgClusterException(
                        Reason.InvalidConfiguration,
                        $"could not take a base backup for {request.Name}: {obstacle}") { Target = request.Name };
                }

                // A restored standby streams before it has replayed the WAL since its backup, and may still have to be replaced.
                if (own.Job?.Kind == JobKinds.BaseBackup || own.Postgres is { IsUnprovenCopy: true, ApplyDelayMs: 0 })
                {
                    return $"the node has not caught up yet: {own.Postgres.Evidence}";
                }

                // The node must stream from the primary, either directly or through other standbys.
                var streams = own.Postgres is { State: NodeState.Running, Role: NodeRole.Standby }
                    && reports.Any(r => r.Postgres is { State: NodeState.Running, Role: NodeRole.Primary } primary
                        && (primary.Standbys.Any(s => s.Name == request.Name && s.State == "streaming")
                            || new CascadeRule(Config, r.Name, reports).ReachesPrimary(request.Name)));
                return streams ? null : own.Postgres.Evidence;
            },
            cancellationToken);
        var view = await Observer.ObserveAsync(cancellationToken);
        ServingChecks.Require(await Observer.TryServingAsync(view, cancellationToken), request.Name);
        return await slots.FinishAsync([request.Name], $"{request.Name} streams", cancellationToken);
    }
}
