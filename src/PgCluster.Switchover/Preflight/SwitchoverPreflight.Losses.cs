namespace PgCluster.Switchover;

// What a move would lose, and what else it would disturb.
internal static partial class SwitchoverPreflight
{
    /// <summary>The tables of a move would be published too, and subscribers stop at a table that they do not have.</summary>
    public static PreflightCheck AllTablePublications(SwitchoverFacts facts, SwitchoverOptions options)
    {
        DatabaseFacts[] sides = [facts.Source, facts.Target];
        var check = Some(
            nameof(SwitchoverRisk.AllTablePublications),
            sides.Any(s => s is { AllTablePublications.Count: > 0, HasSubscribers: true }) ? CheckStatus.Failed : CheckStatus.Warning,
            [.. sides.SelectMany(s => s.AllTablePublications.Select(p => $"{p} in {s.Address}"))],
            $"publications FOR ALL TABLES would publish the tables of schema {CatalogReader.OwnSchema}, and a subscriber that "
                + $"lacks them stops",
            "drop each publication and create it again FOR TABLE … or FOR TABLES IN SCHEMA …, in one transaction");
        return UnlessAccepted(check, SwitchoverRisk.AllTablePublications, options);
    }

    private static PreflightCheck UnlessAccepted(PreflightCheck check, SwitchoverRisk risk, SwitchoverOptions options) =>
        check.Status != CheckStatus.Failed ? check
        : options.Accept.Contains(risk) ? check with { Status = CheckStatus.Warning, Evidence = $"accepted: {check.Evidence}" }
        : check with { Remedy = $"{check.Remedy}, or use -Accept {risk}" };

    private static IEnumerable<PreflightCheck> LossChecks(SwitchoverFacts facts, SwitchoverOptions options)
    {
        var (source, target) = (facts.Source, facts.Target);
        yield return UnlessAccepted(LargeObjectCheck(source, options), SwitchoverRisk.LargeObjects, options);
        yield return UnlessAccepted(SubscriptionCheck(source), SwitchoverRisk.Subscriptions, options);
        yield return AllTablePublications(facts, options);
        yield return Exclusions(source);
        yield return Some(
            "MaterializedViews", CheckStatus.Warning, source.MaterializedViews, "materialized views are filled once, after the copy",
            "REFRESH MATERIALIZED VIEW on the target after the flip where they have to be newer");
        yield return Some("ForeignTables", CheckStatus.Warning, source.ForeignTables, "foreign tables: their rows stay where they are",
            "see that the target's server reaches them");
        yield return Some("OidColumns", CheckStatus.Warning, source.OidColumns,
            "columns that may hold oids of the source's objects, which are others on the target",
            "large objects keep their oids, and reg* types are carried by name; check the other columns");
        yield return EventTriggerCheck("SourceEventTriggers", source);
        yield return EventTriggerCheck("TargetEventTriggers", target);
        yield return Muted("TargetTriggers", target);
        if (options.WayBack)
        {
            yield return Muted("SourceTriggers", source);
        }

        yield return Some("Tablespaces", CheckStatus.Warning, options.CopySchema ? source.Tablespaces : [],
            "tablespaces of the source are not brought over: all lies in the default one",
            "move tables afterwards, or bring the schema over yourself");
        yield return Some(
            "Publications", CheckStatus.Warning, source.Publications, "publications and subscriptions of the source are not brought over",
            "create them on the target after the switchover");
        foreach (var check in ForeignKeys(source))
        {
            yield return check;
        }
    }

    private static PreflightCheck LargeObjectCheck(DatabaseFacts source, SwitchoverOptions options)
    {
        const string Name = nameof(SwitchoverRisk.LargeObjects);
        var objects = Invariant($"{source.LargeObjects}{(source.LargeObjects >= 1_000_000 ? " or more" : "")} large objects");
        return source.LargeObjects == 0 ? Pass(Name, "none")
            : options.Schemas.Count > 0
                ? Fail(Name, $"{objects} belong to no schema, and a move of chosen schemas does not carry them", "move the whole database")
            : source.Superuser ? Pass(Name, $"{objects} are carried")
            : Fail(
                Name,
                $"of {objects}, only those that {source.User} can read are carried, and the old database would continue to take "
                    + $"writes to them",
                "connect to the source as a superuser");
    }

    private static PreflightCheck SubscriptionCheck(DatabaseFacts source) => source.ForeignSubscriptions.Count > 0
        ? Some(nameof(SwitchoverRisk.Subscriptions), CheckStatus.Failed, source.ForeignSubscriptions,
            $"subscriptions that {source.User} cannot disable would continue to write to the old database", "disable them before the run")
        : Some(nameof(SwitchoverRisk.Subscriptions), CheckStatus.Warning, source.Subscriptions,
            "subscriptions are disabled before the cutover, and the target gets no more of their rows",
            "afterwards create each on the target with the same slot; step prepare reports slot and position");

    private static PreflightCheck EventTriggerCheck(string name, DatabaseFacts side) => Some(name, CheckStatus.Warning, side.EventTriggers,
        $"event triggers of {side.Address} fire when the move creates or drops its own objects",
        side.CanSetReplicationRole
            ? "ALTER EVENT TRIGGER … ENABLE, in place of ALWAYS or REPLICA, keeps them from that"
            : $"let {side.User} set session_replication_role, or disable them until the move is complete");

    private static PreflightCheck Exclusions(DatabaseFacts source) => source.UnmatchedExclusions.Count > 0
        ? Some("ExcludedTables", CheckStatus.Failed, source.UnmatchedExclusions, "patterns that match no table or sequence of the source",
            "write each as schema.table, with * and ? as wildcards") with { Reason = Reason.InvalidArgument }
        : Some(
            "ExcludedTables", CheckStatus.Warning, source.Excluded, "tables and sequences whose content is not moved",
            "see that this is meant");
}
