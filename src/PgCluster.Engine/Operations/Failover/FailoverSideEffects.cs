using System.Globalization;

namespace PgCluster.Engine.Operations;

/// <summary>Finds what a failover would lose or break: slots, unlogged tables, collations and settings of the target.</summary>
internal static class FailoverSideEffects
{
    private const int MaxListed = 10;

    /// <summary>The checks of a planned failover.</summary>
    /// <param name="target">The node to promote; null when no node is eligible.</param>
    internal static IEnumerable<PreflightCheck> Checks(ClusterView view, NodeObservation primary, string? target, FailoverRequest request)
    {
        foreach (var slots in SlotChecks.Run(view, primary, view.Nodes.FirstOrDefault(n => n.Name == target), request))
        {
            yield return slots;
        }

        foreach (var unlogged in Unlogged(view.UnloggedTables ?? new([], [primary.Name]), primary.Name))
        {
            yield return unlogged;
        }

        if (primary.Postgres?.Standbys.Where(s => s.State == "backup").Select(s => s.Name).ToList() is { Count: > 0 } backups)
        {
            yield return new("BaseBackups", CheckStatus.Warning,
                $"the failover aborts the base backups that are running on {primary.Name}: {Listed(backups)}",
                "wait until they have finished, or start them again after the failover")
            { Objects = [.. backups] };
        }

        if (view.Nodes.FirstOrDefault(n => n.Name == target) is { } next && Collations(next) is { } check)
        {
            yield return request.Force ? check with { Status = CheckStatus.Warning } : check;
        }

        var damage = DamagedPagesCheck.Run(view).Where(check => check.Node == target);
        foreach (var serving in ServingChecks.OfSuccessors(view, name => name == target).Concat(damage))
        {
            yield return request.Force && serving.Status == CheckStatus.Failed ? serving with { Status = CheckStatus.Warning } : serving;
        }

        foreach (var gap in view.Nodes.Where(n => n.Name == target).SelectMany(n => DurabilityCheckup.OfTarget(view, n)))
        {
            yield return gap;
        }

        foreach (var inspected in InspectionChecks.OfFailover(view, target, request.Force))
        {
            yield return inspected;
        }
    }

    private static IEnumerable<PreflightCheck> Unlogged(UnloggedTables tables, string primary)
    {
        const string Name = "UnloggedTables";
        if (tables.Names.Count > 0)
        {
            yield return new(Name, CheckStatus.Warning,
                $"these unlogged tables exist only on {primary} and will be empty after the failover: {Listed(tables.Names)}",
                "save their rows elsewhere, or run ALTER TABLE … SET LOGGED, which rewrites the table")
            { Objects = [.. tables.Names] };
        }

        if (tables.Unread.Count > 0)
        {
            yield return new(Name, CheckStatus.Warning, $"unlogged tables were not checked in {Listed(tables.Unread)}",
                "try again, or search pg_class for relpersistence = 'u'; a failover empties those tables")
            { Objects = [.. tables.Unread] };
        }
        else if (tables.Names.Count == 0)
        {
            yield return new(Name, CheckStatus.Passed, "no unlogged table has rows");
        }
    }

    /// <summary>A failed check when a node's collation versions differ from those recorded in its databases; otherwise null.</summary>
    internal static PreflightCheck? Collations(NodeObservation node) => node.Postgres is { OtherCollations: { Count: > 0 } databases }
        ? new("Collations", CheckStatus.Failed,
            $"the collation version of the operating system on {node.Name} differs from the one recorded for {Listed(databases)}: "
                + "text indexes can miss rows there, and unique indexes can admit duplicates",
            "use the same operating system release on all nodes; after changing it, run REINDEX on the primary, then "
                + "ALTER DATABASE … REFRESH COLLATION VERSION",
            Reason.TargetNotEligible)
        { Objects = [.. databases] }
        : null;

    internal static string Listed(IReadOnlyCollection<string> names) => string.Join(", ", names.Take(MaxListed))
        + (names.Count > MaxListed ? string.Create(CultureInfo.InvariantCulture, $" and {names.Count - MaxListed} more") : "");
}
