using PgCluster.Engine.Node;
using PgCluster.Engine.Operations;

namespace PgCluster.Engine.Features.MajorUpgrade;

/// <summary>Upgrades the cluster to another major version of PostgreSQL, and back.</summary>
internal sealed class MajorUpgradeFeature : Feature
{
    public override IEnumerable<string> Keys => [StoreKeys.Upgrade];

    public override IEnumerable<QuietCheck> FindQuietChecks(CheckupFacts facts) =>
        QuietCheck.Named("UpgradeCompleted", "UpgradeStatistics");

    /// <summary>The last major upgrade; null when there was none, or the cluster has taken another system identifier since.</summary>
    public override IDataReplacement? FindReplacement(ClusterState state) =>
        state.Read<UpgradeRecord>() is { } upgrade
        && upgrade.Identifier == state.Cluster?.SystemIdentifier ? upgrade : null;

    public override NodeDuty CreateDuty(DutyParts parts) => new UpgradeDuty(
        parts.Node, parts.Etcd, parts.Local, parts.Control, parts.Election, parts.Start,
        new UpgradeCommands(parts.Node, parts.Etcd, parts.Local, parts.Control, parts.Lease, parts.Others.Peers, parts.StepDown),
        () => new UpgradeLoop(parts.Node, parts.Etcd, parts.Local, parts.Lease, parts.Poolers));

    public override IEnumerable<PreflightCheck> Check(CheckupFacts facts) => UpgradeCheckup.Run(facts.View);

    public override PreflightCheck Excuse(ClusterView view, PreflightCheck check) => UpgradeCheckup.Excuse(view, check);

    public override IEnumerable<PreflightCheck> FindObstacles(ClusterView view, string kind, IReadOnlyList<string> nodes) => kind switch
    {
        OperationKinds.Repair or OperationKinds.StartNode or OperationKinds.RemoveNode =>
            nodes.Select(view.ReservationOf).OfType<Reservation>().Select(kept => new PreflightCheck(
                "UpgradeCompleted", CheckStatus.Failed, $"{kept.Node} {kept.Purpose}",
                "run Complete-PgClusterUpgrade, which starts it with the new version", Reason.NodeNeeded)),

        // Initialize-PgCluster -Replace changes the system identifier. FindReplacement then ignores the upgrade's record, so nothing would
        // return the rollback node to service.
        OperationKinds.Replace when view.Upgrade is { Phase: UpgradePhases.Upgraded } upgrade =>
        [
            new("UpgradeCompleted", CheckStatus.Failed, $"the upgrade to PostgreSQL {upgrade.To} has not been completed",
                "roll it back, or run Complete-PgClusterUpgrade first"),
        ],
        _ => [],
    };
}

internal static class UpgradeExtensions
{
    extension(ClusterState state)
    {
        public UpgradeRecord? Upgrade => state.Replacements.OfType<UpgradeRecord>().FirstOrDefault();
    }

    extension(ClusterView view)
    {
        public UpgradeRecord? Upgrade => view.Replacements.OfType<UpgradeRecord>().FirstOrDefault();
    }

    extension(AgentLoop agent)
    {
        public IUpgradeAgent Upgrades => agent.Duties.OfType<UpgradeDuty>().Single().Commands;
    }
}
