using PgCluster.Engine.Operations;

namespace PgCluster.Engine.Features.MajorUpgrade;

/// <summary>Gives up the old version. It needs no primary, because an election may be waiting for the rollback node's vote.</summary>
internal sealed class UpgradeCompletionOperation(ClusterScope cluster, string why, string actor) : ClusterOperation(cluster, why, actor)
{
    protected override string NothingToDo => "no major upgrade is waiting for its completion";

    protected override string Purpose => Plan.Kind;

    public override async Task<OperationPlan> PlanAsync(CancellationToken cancellationToken)
    {
        var view = await Observer.ObserveAsync(cancellationToken);
        var plan = view.Judged(OperationKinds.UpgradeCompletion, [CommonChecks.Quorum(view), CommonChecks.LockFree(view)]);
        if (view.Upgrade is not { Phase: UpgradePhases.Upgraded } upgrade)
        {
            return CreatePlan(
                plan with { Checks = [.. plan.Checks, new("UpgradeCompleted", CheckStatus.Warning, NothingToDo)] }, () => { });
        }

        string[] joining =
            [.. view.Nodes.Where(n => n.Name == upgrade.RollbackNode && n.Answers && view.Primary is not null).Select(n => n.Name)];
        return CreatePlan(plan, () =>
        {
            LockStep();
            Step("complete", $"record in etcd that the agents remove the files of PostgreSQL {upgrade.From}", null, Options.UndoTimeout,
                ct => CompleteAsync(upgrade.Id, ct), pointOfNoReturn: true);
            Step("unlock", "release the cluster lock", null, Options.LockTimeout, UnlockAsync);
            Step("stream", $"wait until the rollback node streams with PostgreSQL {upgrade.To}", joining, UnlimitedTimeout,
                ct => new UpgradeWaits(Cluster).ForNodesAsync(joining, ct));
        });
    }

    private async Task<string> CompleteAsync(string id, CancellationToken cancellationToken)
    {
        while (await ClusterState.ReadAsync(Store, Config, cancellationToken) is { Upgrade.Phase: UpgradePhases.Upgraded } state
            && state.Upgrade!.Id == id && state.Lock?.CreateRevision == Token.LockRevision)
        {
            if (await new UpgradeTransactions(Store, state).CompleteAsync(cancellationToken))
            {
                return "";
            }
        }

        throw new PgClusterException(Reason.PlanStale, "the cluster lock was lost, or the upgrade has ended since planning").AsUndoSafe();
    }
}
