using System.Globalization;
using PgCluster.Engine.State;

namespace PgCluster.Engine.Operations;

/// <summary>What does not go along when another node becomes the primary, or would be wrong there: said before, by name.</summary>
internal static class WhatStaysBehind
{
    private const int Named = 10;

    /// <summary>The checks of a planned failover.</summary>
    /// <param name="primary">The primary.</param>
    /// <param name="target">Who is to take over; null when nobody may.</param>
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

        if (view.Nodes.FirstOrDefault(n => n.Name == target) is { } next && Collations(next) is { } check)
        {
            yield return request.Force ? check with { Status = CheckStatus.Warning } : check;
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
            yield return new(Name, CheckStatus.Warning, $"unlogged tables are on {primary} only and will be empty: {Listed(tables.Names)}",
                "keep what is in them elsewhere, or ALTER TABLE … SET LOGGED, which writes each table anew");
        }

        if (tables.Unread.Count > 0)
        {
            yield return new(Name, CheckStatus.Warning, $"unlogged tables were not checked in {Listed(tables.Unread)}",
                "try again, or look for relpersistence = 'u' in pg_class: a failover empties those tables");
        }
        else if (tables.Names.Count == 0)
        {
            yield return new(Name, CheckStatus.Passed, "no unlogged table has rows");
        }
    }

    /// <summary>Whether a node sorts text otherwise than its databases were built; null when it does not.</summary>
    internal static PreflightCheck? Collations(NodeObservation node) => node.Postgres is { OtherCollations: { Count: > 0 } databases }
        ? new("Collations", CheckStatus.Failed,
            $"the operating system of {node.Name} sorts text otherwise than the one that {Listed(databases)} was built on: "
                + $"indexes on text miss rows there, and unique ones let duplicates in",
            "give all nodes the same release of the system; after a change REINDEX on the primary, then ALTER DATABASE … REFRESH "
                + "COLLATION VERSION",
            Reason.TargetNotEligible)
        : null;

    internal static string Listed(IReadOnlyCollection<string> names) => string.Join(", ", names.Take(Named))
        + (names.Count > Named ? string.Create(CultureInfo.InvariantCulture, $" and {names.Count - Named} more") : "");
}
