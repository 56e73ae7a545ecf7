using PgCluster.Engine.Rules;
using PgCluster.Engine.State;

namespace PgCluster.Engine.Agent;

/// <summary>Implements the actions of <see cref="UpgradeRule"/>.</summary>
internal sealed class UpgradeActions(NodeContext node)
{
    public async Task EndHoldAsync(ClusterState state, CancellationToken cancellationToken)
    {
        if (await new UpgradeTransactions(node.Store, state).EndHoldAsync(cancellationToken))
        {
            Record(
                state.Upgrade!.RunsNewVersion ? OperationKinds.UpgradeRollback : OperationKinds.MajorUpgrade,
                "the operation was abandoned, because its client lost the cluster lock");
        }
    }

    public void Install(ClusterState state, CancellationToken cancellationToken) => StartJob(async token =>
    {
        var isFirstPrimary = state.Upgrade!.Cutover!.OldLeader.Node == node.Self.Name;
        try
        {
            await node.Server.Upgrade.InstallAsync(isFirstPrimary ? state.Upgrade.Cutover.SynchronousStandbyNames : null, token);
        }
        catch (PgClusterException e)
            when (isFirstPrimary && UpgradeRule.AwaitsFirstStart(state.Upgrade, state.LastLeader) && state.LastLeader!.Left is not null)
        {
            await RollBackAsync(state, e.Message, token);
            throw;
        }
    }, cancellationToken);

    public void Keep(ClusterState state, CancellationToken cancellationToken) =>
        StartJob(token => node.Server.Upgrade.KeepAsync(state.Cluster!.Incarnation!.Value, token), cancellationToken);

    public void Undo(CancellationToken cancellationToken) => StartJob(node.Server.Upgrade.UndoAsync, cancellationToken);

    public async Task RollBackAsync(ClusterState state, string why, CancellationToken cancellationToken)
    {
        if (await new UpgradeTransactions(node.Store, state).RollBackUnstartedAsync(cancellationToken))
        {
            Record(OperationKinds.MajorUpgrade, $"the cluster has returned to PostgreSQL {state.Upgrade!.From}: {why}");
        }
    }

    private void StartJob(Func<CancellationToken, Task> work, CancellationToken cancellationToken)
    {
        node.Intend(i => i.Stop());
        node.Jobs.Start(JobKinds.VersionSwap, null, (_, token) => work(token), cancellationToken);
    }

    private void Record(string kind, string why) =>
        node.History.Add(node.History.Describe(kind, why, node.History.Now) with { Outcome = OperationOutcome.RolledBack, Error = why });
}
