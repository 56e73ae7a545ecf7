using static System.FormattableString;

namespace PgCluster.Client;

/// <summary>The sentences about a major upgrade that cmdlets and commands share.</summary>
internal static class UpgradeText
{
    public static string Change(IOperation<MajorUpgrade> operation) => operation.Plan.Kind == OperationKinds.UpgradeRehearsal
        ? $"Rehearse the upgrade of cluster '{operation.Plan.Cluster}' from {operation.Details}"
        : $"Upgrade cluster '{operation.Plan.Cluster}' from {operation.Details}. "
            + Invariant($"Clients wait roughly {operation.Details.ExpectedPauseSeconds:0} s, and ")
            + $"{operation.Details.RollbackNode ?? "no node"} keeps the old version";

    public static string Rollback(OperationPlan plan) =>
        $"Return cluster '{plan.Cluster}' to the old version on {plan.To}, and discard every commit since the upgrade";

    public static string Completion(OperationPlan plan) =>
        $"Remove the old version's data in cluster '{plan.Cluster}', which makes a rollback impossible";

    /// <param name="completion">The command that completes the upgrade.</param>
    public static IEnumerable<string> NextSteps(OperationReport report, string completion)
    {
        if (report is { Kind: OperationKinds.MajorUpgrade, Outcome: OperationOutcome.Succeeded, Upgrade: { } upgrade })
        {
            yield return $"Run {completion} when the applications work with PostgreSQL {upgrade.To}."
                + (upgrade.RollbackNode is { } node ? $" Until then, {node} is stopped with version {upgrade.From}." : "");
            if (upgrade.Extensions.Count > 0)
            {
                yield return $"These extensions can be updated with ALTER EXTENSION: {string.Join(", ", upgrade.Extensions)}.";
            }

            foreach (var table in upgrade.UnanalyzedTables)
            {
                yield return $"Could not analyze {table}. Autovacuum cannot analyze it either until you correct that.";
            }
        }
    }
}
