namespace PgCluster.Switchover;

// What logical replication needs.
internal static partial class SwitchoverPreflight
{
    private static IEnumerable<PreflightCheck> LogicalChecks(SwitchoverFacts facts, SwitchoverOptions options)
    {
        yield return Publisher("LogicalSource", facts.Source, slots: 2);
        yield return Subscriber("LogicalTarget", facts.Target, facts.Source);
        yield return Silent("LogicalCopy", facts.Target);
        if (options.WayBack)
        {
            yield return Publisher("LogicalWayBackTarget", facts.Target, slots: 2);
            yield return Subscriber("LogicalWayBackSource", facts.Source, facts.Target);
        }

        yield return Some(
            "LogicalUnlogged", CheckStatus.Failed, [.. facts.Source.Catalog.Tables.Where(t => t.Unlogged).Select(t => $"{t.Name}")],
            "unlogged tables, which logical replication does not carry",
            "exclude them, ALTER TABLE … SET LOGGED, or use the changelog engine");
        yield return Some(
            "LogicalKeys", CheckStatus.Warning, [.. facts.Source.Catalog.Tables.Where(WithoutIdentity).Select(t => $"{t.Name}")],
            "tables without a replica identity get REPLICA IDENTITY FULL: each update and delete searches the whole table on the target",
            "give them a primary key, or REPLICA IDENTITY USING INDEX with a unique index, or exclude them");
        yield return Ownership("LogicalOwnership", facts.Source);
        if (options.WayBack)
        {
            yield return Ownership("LogicalWayBackOwnership", facts.Target);
        }

        yield return Route("LogicalRoute", facts.Target, facts.Source, nameof(options.SourceUriForTarget));
        if (options.WayBack && facts.Source.SubscriptionProblem is not null)
        {
            yield return Route("LogicalWayBackRoute", facts.Source, facts.Target, nameof(options.TargetUriForSource));
        }

        var tables = facts.Source.Catalog.Tables;
        yield return Some("LogicalEquality", CheckStatus.Failed,
            [
                .. tables.Where(t => t.Key.Count == 0).SelectMany(
                    t => t.CopiedColumns.Where(c => facts.Source.UncomparableTypes.Contains(c.Type))
                        .Select(c => $"{t.Name}.{c.Name} ({c.Type})"))
            ],
            "columns that cannot be compared, in tables without a key: the first update or delete would stop replication",
            "give the tables a primary key, or exclude them");
        yield return Some("LogicalGenerated", CheckStatus.Failed,
            facts.Source.Major >= 18 || (options.WayBack && facts.Target.Major >= 18) ? [.. tables.SelectMany(GeneratedIdentity)] : [],
            "generated columns in a replica identity: from PostgreSQL 18 on the application's updates and deletes would be refused",
            "give the tables a primary key of other columns and REPLICA IDENTITY DEFAULT, or exclude them");
        yield return Some("LogicalExpressions", CheckStatus.Failed, [.. facts.Source.PathBound.Select(e => e.Text)],
            "expressions that fail with the empty search_path of replication's workers", OwnPath);
        yield return Some("LogicalSlotLimits", CheckStatus.Warning,
            [
                .. facts.Source.SlotLimits.Select(l => $"{l} on the source"),
                .. facts.Target.SlotLimits.Where(_ => options.WayBack).Select(l => $"{l} on the target")
            ],
            "nobody reads the run's slot while rows are copied or compared, and beyond these limits the server gives it up",
            "raise them for as long as the run takes");
    }

    private static IEnumerable<string> GeneratedIdentity(SwitchoverTable table) =>
        table.Columns.Where(c => c.Generated && (table.Key.Count == 0 || table.ReplicaIdentity == 'f' || table.Key.Contains(c.Name)))
            .Select(c => $"{table.Name}.{c.Name}");

    private static PreflightCheck Route(string name, DatabaseFacts subscriber, DatabaseFacts publisher, string option)
    {
        var password = subscriber.Superuser
            ? "a password in the URI or in that server's own password file"
            : $"a password: {subscriber.User} is no superuser, so it has to be given here, and {publisher.Address} has to ask for it";
        return subscriber.SubscriptionProblem switch
        {
            null => Warn(
                name, $"whether the server of {subscriber.Address} reaches {publisher.Address} could not be tried",
                "see to the other checks first"),
            "" => Pass(name, $"the server of {subscriber.Address} reaches {publisher.Address}"),
            var problem => Fail(name, $"the server of {subscriber.Address} cannot subscribe to {publisher.Address}: {problem}",
                $"see to network, pg_hba.conf and {password}; or give {option}, or use the changelog engine"),
        };
    }

    private static PreflightCheck Ownership(string name, DatabaseFacts side) =>
        Some(name, CheckStatus.Failed, side.Superuser ? [] : side.NotOwned,
            $"tables that {side.User} does not own and so cannot publish", "connect as their owner, as a member of it, or as a superuser");

    private static bool WithoutIdentity(SwitchoverTable table) =>
        table.ReplicaIdentity == 'n' || (table.ReplicaIdentity != 'f' && table.Key.Count == 0);

    private static PreflightCheck Publisher(string name, DatabaseFacts side, int slots)
    {
        List<string> missing = [];
        if (!side.CanDecode)
        {
            missing.Add($"wal_level is {side.WalLevel}, not logical (needs a restart)");
        }

        if (side.MaxSlots - side.UsedSlots < slots)
        {
            missing.Add(Invariant($"{side.UsedSlots} of {side.MaxSlots} max_replication_slots are used, {slots} more are needed"));
        }

        if (side.MaxSenders - side.UsedSenders < 1)
        {
            missing.Add(Invariant($"{side.UsedSenders} of {side.MaxSenders} max_wal_senders are used"));
        }

        if (!side.Superuser && !side.Replication)
        {
            missing.Add($"{side.User} has no REPLICATION");
        }

        if (!side.CanCreate)
        {
            missing.Add($"{side.User} may not CREATE a publication in the database");
        }

        return Needs(name, side, missing,
            Invariant($"wal_level {side.WalLevel}, {side.MaxSlots - side.UsedSlots} slots and {side.MaxSenders - side.UsedSenders} WAL ")
                + Invariant($"senders free"));
    }

    private static PreflightCheck Subscriber(string name, DatabaseFacts side, DatabaseFacts publisher)
    {
        List<string> missing = [];
        if (side.MaxApplyWorkers < 1 || side.MaxWorkers < 1)
        {
            missing.Add(Invariant($"max_logical_replication_workers is {side.MaxApplyWorkers} and max_worker_processes {side.MaxWorkers}"));
        }

        if (side.UsedApplyWorkers > 0 && side.UsedApplyWorkers >= side.MaxApplyWorkers)
        {
            missing.Add(
                Invariant($"subscriptions take all {side.MaxApplyWorkers} max_logical_replication_workers (a switchover has one until it ")
                    + Invariant($"is completed or reset)"));
        }

        // A subscription keeps its place in a replication origin.
        if (side.MaxOrigins < 1)
        {
            missing.Add(
                "there is no room for a replication origin: max_replication_slots, from 18 on max_active_replication_origins, is 0");
        }

        if (!side.MaySubscribe)
        {
            missing.Add(side.Major >= 16
                ? $"{side.User} is no superuser, or lacks pg_create_subscription or CREATE on the database"
                : $"{side.User} is no superuser, which a subscription needs before PostgreSQL 16");
        }

        return Needs(
            name, side, missing, Invariant($"{side.MaxApplyWorkers} apply workers, and {side.User} may subscribe to {publisher.Address}"));
    }

    private static PreflightCheck Needs(string name, DatabaseFacts side, List<string> missing, string evidence) => missing.Count > 0
        ? Fail(name, $"{side.Address}: {string.Join("; ", missing)}", "change that, or use the changelog engine")
        : Pass(name, $"{side.Address}: {evidence}");
}
