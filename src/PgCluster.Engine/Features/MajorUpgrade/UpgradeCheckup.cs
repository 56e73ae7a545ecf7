using PgCluster.Engine.Operations;

namespace PgCluster.Engine.Features.MajorUpgrade;

/// <summary>Reports what is left to do after a major upgrade.</summary>
internal static class UpgradeCheckup
{
    private const string Completion = "run Complete-PgClusterUpgrade when the applications work with the new version";

    public static IEnumerable<PreflightCheck> Run(ClusterView view)
    {
        if (view.Upgrade is { Phase: UpgradePhases.Upgraded } upgrade)
        {
            yield return new(
                "UpgradeCompleted", CheckStatus.Warning, $"the upgrade to PostgreSQL {upgrade.To} is not completed: {Cost(view, upgrade)}",
                Completion);
        }

        if (view.Upgrade is { RunsNewVersion: true, IsSettled: false, StatisticsError: var error })
        {
            yield return new(
                "UpgradeStatistics", error is null ? CheckStatus.Warning : CheckStatus.Failed,
                $"the planner's statistics have not been collected since the upgrade{(error is null ? "" : $": {error}")}",
                error is null ? "wait until the leader has analyzed every database" : "correct that; the leader retries every minute");
        }
    }

    /// <summary>A rollback node that is stopped with its old data is only a warning.</summary>
    public static PreflightCheck Excuse(ClusterView view, PreflightCheck check) =>
        check is { Name: "ServerRuns" or "StandbyStreams" or "Consensus" or "NodeInService", Node: { } name }
        && check.Status != CheckStatus.Passed && view.Upgrade is { } upgrade && upgrade.KeepsOldVersionOn(name)
        && view.Nodes.Any(node => node.Name == name && node.Node.State == NodeState.Stopped && upgrade.Replaces(node.Postgres))
            ? check with { Status = CheckStatus.Warning, Remedy = Completion, CausedBy = "UpgradeCompleted" }
            : check;

    private static string Cost(ClusterView view, UpgradeRecord upgrade) =>
        view.Nodes.FirstOrDefault(node => node.Name == upgrade.RollbackNode) switch
        {
            null => "the old data directories still use disk space",
            { Postgres: { } server } node when server.SystemIdentifier != upgrade.OldIdentifier =>
                $"{node.Name} has lost the data of version {upgrade.From}, so no rollback is possible",
            var node => $"{node.Name} keeps version {upgrade.From} for a rollback, so at most {view.Nodes.Count - 1} of "
                + $"{view.Nodes.Count} nodes have the current data",
        };
}
