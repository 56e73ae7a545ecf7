using PgCluster.Engine.Leadership;
using PgCluster.Engine.Node;

namespace PgCluster.Engine.Features.MajorUpgrade;

/// <summary>Implements the actions of <see cref="UpgradeRule"/>.</summary>
internal sealed class UpgradeDuty(NodeContext node, NodeStepDown stepDown, ServerStart start) : NodeDuty
{
    private UpgradeRecord? _seen;

    // True if an upgrade has left the cluster without a leader, and the agent that is to take the lease runs.
    private bool _hasLeaderAgent;

    public IUpgradeAgent Commands { get; } = new UpgradeCommands(node, stepDown);

    public override IEnumerable<(string Name, Func<CancellationToken, Task> RunAsync)> Loops =>
        [node.Watch(StoreKeys.Upgrade, _ => node.Wake()), ("major upgrade", new UpgradeLoop(node).RunAsync)];

    public override bool NeedsStoreToStart => node.Server.Upgrade.Files?.BlocksStart == true;

    public override bool PreventsHandoff => node.Jobs.Current?.Info.Kind == JobKinds.Upgrade;

    public override async Task ReadAsync(ClusterState state, CancellationToken cancellationToken)
    {
        _hasLeaderAgent = state is { Leader: null, Upgrade: { Hold: null, IsSettled: false } upgrade }
            && upgrade.Term == state.LastLeader?.Term && await node.ReportOfAsync(upgrade.Node, cancellationToken) is not null;

        // No node may become the leader during a hold, so the wait for an election begins at its end.
        if ((_seen?.Hold ?? state.Upgrade?.Hold) is not null || _seen?.Phase != state.Upgrade?.Phase)
        {
            node.RestartElectionWait();
        }

        _seen = state.Upgrade;
    }

    public override DutyStep? Decide(NodeSituation situation, ClusterState state) => UpgradeRule.Decide(new(situation)
    {
        UpgradeFiles = state.IsReleased ? null : node.Server.Upgrade.Files,
        LockRevision = state.Lock?.CreateRevision,
        AwaitsUpgradeNode = _hasLeaderAgent && node.Time.GetElapsedTime(node.LeaderlessSince) < UpgradeRule.LeaderGracePeriod(node.Config),
    });

    public override async Task ActAsync(NodeSituation situation, ClusterState state, CancellationToken cancellationToken)
    {
        switch (situation.Step)
        {
            case var step when step == UpgradeRule.EndHold:
                await EndHoldAsync(state, cancellationToken);
                break;
            case var step when step == UpgradeRule.Install:
                Install(state, cancellationToken);
                break;
            case var step when step == UpgradeRule.Keep:
                StartJob(token => node.Server.Upgrade.KeepAsync(state.Cluster!.Incarnation!.Value, token), cancellationToken);
                break;
            case var step when step == UpgradeRule.Undo:
                start.ForgetFailures();
                StartJob(node.Server.Upgrade.UndoAsync, cancellationToken);
                break;
            case var step when step == UpgradeRule.RollBack:
                await RollBackAsync(state, situation.LastLeader!.Left!, cancellationToken);
                break;
        }
    }

    private async Task EndHoldAsync(ClusterState state, CancellationToken cancellationToken)
    {
        if (await new UpgradeTransactions(node.Store, state).EndHoldAsync(cancellationToken))
        {
            Record(
                state.Upgrade!.RunsNewVersion ? OperationKinds.UpgradeRollback : OperationKinds.MajorUpgrade,
                "the operation was abandoned, because its client lost the cluster lock");
        }
    }

    private void Install(ClusterState state, CancellationToken cancellationToken) => StartJob(async token =>
    {
        var isFirstPrimary = state.Upgrade!.Cutover!.OldLeader.Node == node.Self.Name;
        try
        {
            await node.Server.Upgrade.InstallAsync(isFirstPrimary ? state.Upgrade!.Cutover!.SynchronousStandbyNames : null, token);
        }
        catch (PgClusterException e)
            when (isFirstPrimary && UpgradeRule.AwaitsFirstStart(state.Upgrade, state.LastLeader) && state.LastLeader!.Left is not null)
        {
            await RollBackAsync(state, e.Message, token);
            throw;
        }
    }, cancellationToken);

    private async Task RollBackAsync(ClusterState state, string why, CancellationToken cancellationToken)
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
