using System.Globalization;
using System.Text.RegularExpressions;

namespace PgCluster.Switchover;

/// <summary>
/// Reports every reason why a move would fail or lose data. It is a pure function of the facts that <see cref="FactsReader"/> has read.
/// Most checks are built by <see cref="Some"/>, which passes if its list of offending objects is empty. In the names of options and checks,
/// "WayBack" means reverse replication.
/// </summary>
internal static partial class SwitchoverPreflight
{
    private const int OldestVersion = 120000;
    private const int Listed = 8;
    private const string NoProblem = "no problem found";

    // A run begins by waiting for all older transactions, so one that is older than this gets a warning.
    private static readonly TimeSpan LongTransaction = TimeSpan.FromSeconds(60);

    /// <summary>Runs all checks, and chooses the engine.</summary>
    public static SwitchoverAssessment Assess(SwitchoverFacts facts, SwitchoverOptions options)
    {
        PreflightCheck[] first =
        [
            Options(options), Uri("SourceUri", facts.Source), Uri("TargetUri", facts.Target),
            Reachable("SourceReachable", facts.Source), Reachable("TargetReachable", facts.Target),
        ];
        if (facts.Source.Problem != DatabaseProblem.None || facts.Target.Problem != DatabaseProblem.None)
        {
            var asked = options.Engine == SwitchoverEngine.Auto ? SwitchoverEngine.Logical : options.Engine;
            return new([.. first.Where(c => c.Evidence.Length > 0)], asked, ["the servers could not be read"]);
        }

        PreflightCheck[] logical = [.. LogicalChecks(facts, options)];
        PreflightCheck[] changelog = [.. ChangelogChecks(facts, options)];
        var (engine, reasons) = Choose(options.Engine, logical, changelog);
        logical = WithObstaclesOf(SwitchoverEngine.Changelog, changelog, logical);
        changelog = WithObstaclesOf(SwitchoverEngine.Logical, logical, changelog);
        PreflightCheck[] ofRows = [.. LossChecks(facts, options), .. ActivityChecks(facts, options)];
        return new(
            [
                .. first,
                SameDatabase(facts),
                Direct("SourceDirect", facts.Source), Direct("TargetDirect", facts.Target),
                Versions(facts),
                Writable("SourceWritable", facts.Source), Writable("TargetWritable", facts.Target),
                Pointer("SourceState", facts.Source), Pointer("TargetState", facts.Target),
                .. engine == SwitchoverEngine.Logical ? logical : changelog,
                .. ContentChecks(facts, options),
                .. DatabaseChecks(facts, options),
                .. ofRows,
            ],
            engine,
            reasons)
        {
            RowChecks = [.. logical, .. changelog, .. ofRows],
        };
    }

    /// <summary>The failed check that makes a comparison of the two databases meaningless; null when there is none.</summary>
    public static PreflightCheck? RefusalOfComparison(SwitchoverFacts facts, SwitchoverOptions options)
    {
        PreflightCheck[] checks = facts.Source.Problem != DatabaseProblem.None || facts.Target.Problem != DatabaseProblem.None
            ? [Reachable("SourceReachable", facts.Source), Reachable("TargetReachable", facts.Target)]
            :
            [
                SameDatabase(facts), Direct("SourceDirect", facts.Source), Direct("TargetDirect", facts.Target), Versions(facts),
                Schemas(facts.Source, options), Exclusions(facts.Source),
            ];
        return checks.FirstOrDefault(c => c.Status == CheckStatus.Failed);
    }

    private static (SwitchoverEngine Engine, IReadOnlyList<string> Reasons) Choose(
        SwitchoverEngine asked, PreflightCheck[] logical, PreflightCheck[] changelog)
    {
        if (asked != SwitchoverEngine.Auto)
        {
            return (asked, ["the engine was selected with -Engine"]);
        }

        string[] obstacles = [.. logical.Where(c => c.Status == CheckStatus.Failed).Select(c => $"{c.Evidence} (check {c.Name})")];
        if (obstacles.Length == 0)
        {
            return (SwitchoverEngine.Logical, ["versions, settings and privileges allow logical replication"]);
        }

        if (changelog.Any(c => c.Status == CheckStatus.Failed))
        {
            return (SwitchoverEngine.Logical, ["neither engine can be used; these checks of logical replication failed", .. obstacles]);
        }

        return (SwitchoverEngine.Changelog, ["logical replication is not available", .. obstacles]);
    }

    /// <summary>Where a remedy offers the other engine although that is refused too, names what it needs first.</summary>
    private static PreflightCheck[] WithObstaclesOf(SwitchoverEngine other, PreflightCheck[] otherChecks, PreflightCheck[] checks)
    {
        var failed = otherChecks.Where(c => c.Status == CheckStatus.Failed).Select(c => $"{c.Name} ({c.Evidence})").ToList();
        if (failed.Count == 0)
        {
            return checks;
        }

        var offer = $"use -Engine {other}";
        var condition = $"remove the obstacles of -Engine {other}, which fails {string.Join(" and ", failed)}";
        return [.. checks.Select(c => c with { Remedy = c.Remedy.Replace(offer, condition, StringComparison.Ordinal) })];
    }

    private static PreflightCheck Options(SwitchoverOptions options)
    {
        const string Name = "Options";
        if (options.Jobs is < 1 or > 64)
        {
            return Fail(Name, Invariant($"Jobs is {options.Jobs}"), "set -Jobs to a value from 1 to 64", Reason.InvalidArgument);
        }

        if (options.MaxLag < 0)
        {
            return Fail(Name, Invariant($"MaxLag is {options.MaxLag}"), "set -MaxLag to 0 or more", Reason.InvalidArgument);
        }

        return Pass(Name, Invariant($"Jobs is {options.Jobs} and MaxLag is {options.MaxLag}"));
    }

    private static PreflightCheck Uri(string name, DatabaseFacts side)
    {
        const string Remedy = "use a libpq URI such as postgresql://user@host:port/database";
        if (side.Problem == DatabaseProblem.Uri)
        {
            return Fail(name, side.ProblemText, Remedy, Reason.InvalidArgument);
        }

        if (side.UriForOtherProblem.Length > 0)
        {
            return Fail(
                name, $"the URI by which the other server connects to this one is not valid: {side.UriForOtherProblem}", Remedy,
                Reason.InvalidArgument);
        }

        return Pass(name, $"the URI refers to {side.Address}");
    }

    private static PreflightCheck Reachable(string name, DatabaseFacts side) => side.Problem switch
    {
        DatabaseProblem.Unreachable or DatabaseProblem.Denied when side.LacksHost =>
            Fail(name, $"the URI has no host, and the connection to {side.Address} failed: {side.ProblemText}",
                "add a host to the URI; for the Unix socket that psql uses, add host=/var/run/postgresql", Reason.PostgresUnavailable),
        DatabaseProblem.Unreachable => Fail(name, $"{side.Address} is not responding: {side.ProblemText}",
            "check that the server is running and reachable from this machine",
            Reason.PostgresUnavailable),
        DatabaseProblem.Denied =>
            Fail(name, $"{side.Address} denied access: {side.ProblemText}", "check the role, its password and privileges, and pg_hba.conf",
                Reason.PostgresUnavailable),
        // The text of this problem has the form "error -- remedy".
        DatabaseProblem.Untrusted => Fail(name, side.ProblemText.Split(" -- ")[0], side.ProblemText.Split(" -- ")[^1], Reason.AccessDenied),

        // The URI check reports this problem. Assess omits a check that has no evidence.
        DatabaseProblem.Uri => Pass(name, ""),
        _ => Pass(name, $"connected to {side.Address} (PostgreSQL {side.Version}) as {side.User}"),
    };

    private static PreflightCheck SameDatabase(SwitchoverFacts facts) => facts.SameDatabase
        ? Fail(
            "SameDatabase", $"the source {facts.Source.Address} and the target {facts.Target.Address} are the same database",
            "specify a different target")
        : Pass("SameDatabase", "the source and the target are different databases");

    private static PreflightCheck Direct(string name, DatabaseFacts side)
    {
        if (side.BackendChanges)
        {
            return Fail(name, "the connection goes through a pooler in transaction or statement mode", "connect directly to PostgreSQL");
        }

        if (side.Relayed)
        {
            return Warn(name, "the connection goes through a pooler or proxy", "connect directly to PostgreSQL");
        }

        return Pass(name, "the connection goes directly to PostgreSQL");
    }

    private static PreflightCheck Versions(SwitchoverFacts facts)
    {
        const string Name = "Versions";
        var evidence = $"PostgreSQL {facts.Source.Version} to {facts.Target.Version}";
        if (facts.Source.VersionNumber < OldestVersion || facts.Target.VersionNumber < OldestVersion)
        {
            return Fail(Name, evidence, "use PostgreSQL 12 or later for both databases");
        }

        if (facts.Target.Major < facts.Source.Major)
        {
            return Warn(
                Name, evidence + ": the target has an older major version and may lack types, functions and settings of the source",
                "test the application and its schema on the older version first");
        }

        if (PostgresVersions.Warning(facts.Target.Major) is { } untested)
        {
            return Warn(Name, $"{evidence}: {untested}", PostgresVersions.Remedy);
        }

        return Pass(Name, evidence);
    }

    private static PreflightCheck Writable(string name, DatabaseFacts side)
    {
        if (side.InRecovery)
        {
            return Fail(name, $"{side.Address} is a standby", "connect to the primary");
        }

        if (side.ReadOnly)
        {
            return Fail(name, $"transactions of role {side.User} in {side.Address} are read-only by default",
                "turn off default_transaction_read_only for the role, database or server");
        }

        return Pass(name, "the server is a primary and accepts writes");
    }

    /// <summary>Checks the state that an earlier move has left in the database, and whether a move is running.</summary>
    private static PreflightCheck Pointer(string name, DatabaseFacts side)
    {
        if (side.State == "use_next_db")
        {
            var remedy = name == "SourceState"
                ? "use the active database as the source, or return to this one with Start-PgSwitchover -Rollback"
                : "use a new, empty database as the target";
            return Fail(name, $"{side.Address} was the source of an earlier move and is no longer active (state use_next_db)", remedy);
        }

        if (side.RunLocked)
        {
            return Fail(
                name, $"another move is running in {side.Address}", "wait for it to finish, or run Stop-PgSwitchover", Reason.LockHeld);
        }

        if (side.State == "in_progress")
        {
            return Warn(name, $"a move in {side.Address} was interrupted (state in_progress)",
                "run Start-PgSwitchover to resume the move, or Reset-PgSwitchover to discard it");
        }

        return Pass(name, side.State.Length == 0 ? "no move has been prepared in this database" : "no move is in progress");
    }

    private static IEnumerable<PreflightCheck> ChangelogChecks(SwitchoverFacts facts, SwitchoverOptions options)
    {
        yield return Some("ChangelogKeys", CheckStatus.Failed,
            [
                .. facts.Source.Catalog.Tables.Where(t => t.Key.Count == 0)
                    .Select(t => $"{t.Name}{(t.HasDeferrableKey ? " (its primary key is deferrable)" : "")}")
            ],
            "tables without a key, which the Changelog engine needs to identify changed rows",
            "add a primary key that is not deferrable, set REPLICA IDENTITY USING INDEX, use -ExcludeTable, or use -Engine Logical");
        yield return Triggers("ChangelogSource", facts.Source);
        yield return ReplicationRole("ChangelogTarget", facts.Target);
        if (options.WayBack)
        {
            yield return Triggers("ChangelogWayBackTarget", facts.Target);
            yield return ReplicationRole("ChangelogWayBackSource", facts.Source);
        }
    }

    /// <summary>Checks that the role can create the change log and its triggers.</summary>
    private static PreflightCheck Triggers(string name, DatabaseFacts side)
    {
        // The state is stored in the move's schema, so a database with a state has that schema already.
        var needsOwnSchema = side.State.Length == 0;
        if (needsOwnSchema && !side.CanCreate)
        {
            return Fail(name, $"role {side.User} may not create a schema in {side.Address}", "run GRANT CREATE ON DATABASE for the role");
        }

        return Some(name, CheckStatus.Failed, side.Superuser ? [] : side.NoTrigger,
            $"tables on which role {side.User} lacks the TRIGGER privilege", "run GRANT TRIGGER on them, or connect as their owner");
    }

    private static PreflightCheck ReplicationRole(string name, DatabaseFacts side) => side.CanSetReplicationRole
        ? Pass(name, $"role {side.User} may set session_replication_role in {side.Address}")
        : Fail(name,
            $"role {side.User} may not set session_replication_role in {side.Address}, "
            + "so triggers and foreign keys would fire for copied rows",
            "connect as a superuser, or run GRANT SET ON PARAMETER session_replication_role (PostgreSQL 15 and later)");

    private static PreflightCheck Schemas(DatabaseFacts source, SwitchoverOptions options) =>
        Some(
            "Schemas", CheckStatus.Failed, [.. options.Schemas.Except(source.Schemas)], "schemas that do not exist on the source",
            "correct the names in -Schema");

    private static IEnumerable<PreflightCheck> ContentChecks(SwitchoverFacts facts, SwitchoverOptions options)
    {
        var source = facts.Source;
        var target = facts.Target;
        yield return Schemas(source, options);
        yield return source.Catalog.Tables.Count == 0
            ? Fail("Tables", "the source has no tables to move", "check the source's URI, -Schema and -ExcludeTable")
            : Pass("Tables", Invariant($"{source.Catalog.Tables.Count} tables, {source.Catalog.Sequences.Count} sequences"));
        yield return Some("SourceReadable", CheckStatus.Failed, source.NotReadable, $"objects that role {source.User} cannot read",
            "run GRANT SELECT on them, or exclude them with -ExcludeTable");
        yield return Some(
            "RowSecurity", CheckStatus.Failed, source.RowSecurity, $"tables in which row-level security hides rows from role {source.User}",
            "connect as a role with BYPASSRLS, or as their owner");
        yield return Some("TargetRowSecurity", CheckStatus.Failed,
            target.BypassesRowSecurity ? [] : [.. source.ForcedRowSecurity.Union(target.RowSecurity)],
            $"tables in which row-level security would prevent role {target.User} from writing the copied rows on the target",
            "connect to the target as a role with BYPASSRLS");
        yield return options.CopySchema && !target.CanCreate
            ? Fail(
                "TargetRights", $"role {target.User} may not create a schema in {target.Address}",
                "run GRANT CREATE ON DATABASE for the role, or connect as the database's owner")
            : Some(
                "TargetRights", CheckStatus.Failed, target.NotWritable, $"objects on the target that role {target.User} may not write to",
                "connect as their owner or a superuser");
        yield return source.Encoding == target.Encoding
            ? Pass("Encoding", source.Encoding)
            : Fail("Encoding", $"the encoding is {source.Encoding} on the source and {target.Encoding} on the target",
                $"create the target database with ENCODING '{source.Encoding}'");
        yield return Collations(source, target);
        yield return Extensions(source, target, options);
        yield return Roles(facts, options);

        if (options.CopySchema)
        {
            yield return SchemaToolRule.Check(facts.DumpMajor, source.Major, target.Major);
            yield return ExistingTables(facts);
        }
        else
        {
            yield return SchemaDifferences(source, target);
        }

        yield return TargetEmpty(facts, options);
        yield return Warn("DiskSpace",
            Invariant($"the tables occupy {source.Catalog.Tables.Sum(t => t.Bytes) / 1048576.0:0.0} MiB without indexes")
                + "; the target's free disk space cannot be checked through SQL",
                "check that the target has about twice that space free, plus room for WAL");
    }

    private static PreflightCheck ExistingTables(SwitchoverFacts facts)
    {
        var source = facts.Source.Catalog;
        var target = facts.Target.Catalog;
        var onTarget = target.Tables.Where(t => !t.OfExtension).Select(t => t.Name).Concat(target.Parents).ToHashSet();
        string[] onBoth = [.. source.Tables.Select(t => t.Name).Concat(source.Parents).Where(onTarget.Contains).Select(n => $"{n}")];
        if (facts.Resumes && onBoth.Length > 0)
        {
            return Pass("TargetSchema", Invariant($"{onBoth.Length} tables already exist from the interrupted move"));
        }

        return Some("TargetSchema", CheckStatus.Failed, onBoth,
            "tables that already exist on the target, so that the schema cannot be copied",
            "use an empty target database, or omit -CopySchema");
    }

    private static PreflightCheck SchemaDifferences(DatabaseFacts source, DatabaseFacts target)
    {
        var differences = SchemaComparison.Compare(source.Catalog, target.Catalog);
        if (differences.Any(d => d.Refuses))
        {
            return Some("Schema", CheckStatus.Failed, Texts(differences.Where(d => d.Refuses)),
                "schema differences that would lose or reject rows",
                "change the target's schema to match the source, or use -CopySchema with an empty target");
        }

        return Some(
            "Schema", CheckStatus.Warning, Texts(differences), "schema differences that do not prevent copying the rows",
            "check that the differences are intended");
    }

    private static PreflightCheck TargetEmpty(SwitchoverFacts facts, SwitchoverOptions options)
    {
        // With -CopySchema, only the tables of extensions may exist on the target. ExistingTables reports the others.
        var moved = facts.Source.Catalog.Tables.Where(t => t.OfExtension || !options.CopySchema).Select(t => $"{t.Name}").ToHashSet();
        var filled = facts.Target.NotEmpty.Where(moved.Contains).ToArray();
        if (facts.Resumes && filled.Length > 0)
        {
            return Pass("TargetEmpty", Invariant($"{filled.Length} tables contain rows from the interrupted move"));
        }

        if (options.TruncateTarget)
        {
            return Some(
                "TargetEmpty", CheckStatus.Warning, filled, "tables on the target whose existing rows will be deleted",
                "check that these rows are not needed");
        }

        return Some(
            "TargetEmpty", CheckStatus.Failed, filled, "tables on the target that are not empty", "empty them, or use -TruncateTarget");
    }

    private static PreflightCheck Collations(DatabaseFacts source, DatabaseFacts target)
    {
        const string Name = "Collation";
        if (source.Locale != target.Locale)
        {
            return Warn(Name,
                $"the locale is {source.Locale} on the source and {target.Locale} on the target, so text may sort differently",
                "create the target database with the source's locale");
        }

        var areVersionsKnown = source.CollationVersion.Length > 0 && target.CollationVersion.Length > 0;
        if (areVersionsKnown && source.CollationVersion != target.CollationVersion)
        {
            return Warn(Name,
                $"locale {source.Locale} has collation version {source.CollationVersion} on the source "
                + $"and {target.CollationVersion} on the target, so text may sort differently",
                "check tables that are range-partitioned by text; indexes are not affected, because the target builds its own");
        }

        return Pass(Name, source.Locale);
    }

    private static PreflightCheck Extensions(DatabaseFacts source, DatabaseFacts target, SwitchoverOptions options)
    {
        const string Name = "Extensions";
        List<string> missing = [];
        List<string> older = [];
        foreach (var (extension, version) in source.Extensions.OrderBy(e => e.Key, StringComparer.Ordinal))
        {
            var onTarget = target.Extensions.GetValueOrDefault(extension)
                ?? (options.CopySchema ? target.AvailableExtensions.GetValueOrDefault(extension) : null);
            if (onTarget is null)
            {
                missing.Add(
                    target.AvailableExtensions.ContainsKey(extension) ? $"{extension} (available)" : $"{extension} (not available)");
            }
            else if (CompareVersions(onTarget, version) < 0)
            {
                older.Add($"{extension} {onTarget} instead of {version}");
            }
        }

        if (missing.Count > 0)
        {
            return Some(Name, CheckStatus.Failed, missing, "extensions that are missing on the target",
                "install their packages on the target server; without -CopySchema, also run CREATE EXTENSION");
        }

        if (older.Count > 0)
        {
            return Some(
                Name, CheckStatus.Warning, older, "extensions that are older on the target",
                "run ALTER EXTENSION … UPDATE, or install newer packages");
        }

        return Pass(Name, "no extension of the source is missing or older on the target");
    }

    /// <summary>Numbers in version texts compare as numbers: 1.10 is newer than 1.9.</summary>
    private static int CompareVersions(string one, string other)
    {
        long[] left = [.. Digits().Matches(one).Select(m => long.Parse(m.ValueSpan, NumberStyles.None, CultureInfo.InvariantCulture))];
        long[] right = [.. Digits().Matches(other).Select(m => long.Parse(m.ValueSpan, NumberStyles.None, CultureInfo.InvariantCulture))];
        return left.AsSpan().SequenceCompareTo(right);
    }

    // The move disables such triggers itself, which only the table's owner may do. A trigger is named schema.table.trigger, so the prefix
    // finds those of tables that the role does not own.
    private static PreflightCheck ReplicaTriggerCheck(string name, DatabaseFacts side) => Some(name, CheckStatus.Failed,
        [.. side.ReplicaTriggers.Where(t => side.NotOwned.Any(table => t.StartsWith(table + ".", StringComparison.Ordinal)))],
        $"ENABLE ALWAYS or ENABLE REPLICA triggers that would fire again for copied rows, and that role {side.User} may not disable",
        "connect as the owner of their tables");

    private static IEnumerable<PreflightCheck> ForeignKeys(DatabaseFacts source)
    {
        var catalog = source.Catalog;
        var moved = catalog.Tables.Select(t => t.Name).Concat(catalog.Parents).ToHashSet();
        yield return Some("ForeignKeysOut", CheckStatus.Failed,
            [
                .. catalog.ForeignKeys.Where(f => moved.Contains(f.Table) && !moved.Contains(f.Referenced))
                    .Select(f => $"{f.Table} to {f.Referenced}")
            ],
            "foreign keys from moved tables to tables that are not moved, whose referenced rows would be missing",
            "move both tables, or drop the foreign key");
        yield return Some("ForeignKeysIn", CheckStatus.Warning,
            [
                .. catalog.ForeignKeys.Where(f => !moved.Contains(f.Table) && moved.Contains(f.Referenced))
                    .Select(f => $"{f.Table} to {f.Referenced}")
            ],
            "foreign keys from tables that are not moved to moved tables, which rows already on the target could violate",
            "move both tables, or check that the referencing tables are empty on the target");
        var cyclic = ForeignKeyCycles.Find(catalog.ForeignKeys);
        yield return Pass(
            "ForeignKeyCycles", cyclic.Count == 0 ? NoProblem : $"circular foreign keys, which need no action: {List(cyclic)}");
    }

    private static IEnumerable<PreflightCheck> ActivityChecks(SwitchoverFacts facts, SwitchoverOptions options)
    {
        var source = facts.Source;
        yield return LongestTransactionCheck(source);
        yield return Some("Vacuum", CheckStatus.Warning, source.WraparoundVacuums,
            "tables with a running anti-wraparound vacuum, which the move must wait for",
            "start the move when pg_stat_progress_vacuum no longer lists them");
        yield return Some("PreparedTransactions", CheckStatus.Failed,
            [.. source.Prepared.Select(p => Invariant($"{p.Name} of {p.User} in {p.Database} ({p.Seconds:0} s)"))],
            "prepared transactions, which would block the move", "run COMMIT PREPARED or ROLLBACK PREPARED for each");
        if (options.Stop == SwitchoverStop.Gate)
        {
            yield return Some("Gate", CheckStatus.Failed,
                [.. source.Sessions.Where(s => !Tag().IsMatch(s.Application))
                    .Select(s => Invariant($"{(s.Application.Length > 0 ? s.Application : "(no name)")} ({s.Count} of role {s.User})"))],
                "applications that connect to the source without the PgCluster.Switchover library, and would not follow the cutover",
                "disconnect them, add the library to them, or use -Stop Pooler or -Stop ReadOnly");
        }
    }

    private static PreflightCheck LongestTransactionCheck(DatabaseFacts source)
    {
        const string Name = "LongestTransaction";
        var hidden = source.HiddenSessions > 0
            ? Invariant($"; {source.HiddenSessions} sessions are not visible without the role pg_read_all_stats")
            : "";
        var longest = source.LongestTransaction;
        if (longest is not null && longest.Seconds > LongTransaction.TotalSeconds)
        {
            return Warn(Name,
                Invariant($"backend {longest.Name} of role {longest.User} in {longest.Database} has been in a transaction for ")
                + Invariant($"{longest.Seconds:0} s; the move waits for all older transactions on the server{hidden}"),
                "finish or terminate the transaction before you start the move");
        }

        if (source.HiddenSessions > 0)
        {
            return Warn(Name, $"no visible transaction is older than {LongTransaction.TotalSeconds:0} s{hidden}",
                $"grant pg_read_all_stats to role {source.User}");
        }

        if (longest is null)
        {
            return Pass(Name, "no other transaction is open");
        }

        return Pass(Name, Invariant($"the oldest transaction has been open for {longest.Seconds:0.0} s"));
    }

    /// <summary>Passes if <paramref name="found"/> is empty. Otherwise the check has the given status and lists the objects.</summary>
    private static PreflightCheck Some(string name, CheckStatus status, IReadOnlyList<string> found, string what, string remedy) =>
        found.Count == 0
            ? Pass(name, NoProblem)
            : new(name, status, Invariant($"{what}: {List(found)}"), remedy) { Objects = found };

    private static string List(IReadOnlyList<string> all) =>
        string.Join(", ", all.Take(Listed)) + (all.Count > Listed ? Invariant($" and {all.Count - Listed} more") : "");

    private static IReadOnlyList<string> Texts(IEnumerable<SchemaDifference> differences) => [.. differences.Select(d => d.ToString())];

    private static PreflightCheck Pass(string name, string evidence) => new(name, CheckStatus.Passed, evidence);

    private static PreflightCheck Warn(string name, string evidence, string remedy) => new(name, CheckStatus.Warning, evidence, remedy);

    private static PreflightCheck Fail(string name, string evidence, string remedy, Reason reason = Reason.PreflightFailed) =>
        new(name, CheckStatus.Failed, evidence, remedy, reason);

    [GeneratedRegex("[0-9]+")]
    private static partial Regex Digits();

    // The end of a ConnectionTag: the type, and 16 bytes as base64url.
    [GeneratedRegex(" SWO:[A-D]:[A-Za-z0-9_-]{22}$")]
    private static partial Regex Tag();
}

/// <summary>The result of the preflight checks.</summary>
/// <param name="Checks">The checks that were run.</param>
/// <param name="Engine">The engine that will transfer the rows; never <see cref="SwitchoverEngine.Auto"/>.</param>
/// <param name="EngineReasons">Why this engine was chosen.</param>
internal sealed record SwitchoverAssessment(
    IReadOnlyList<PreflightCheck> Checks, SwitchoverEngine Engine, IReadOnlyList<string> EngineReasons)
{
    /// <summary>True if no check failed.</summary>
    public bool Ready => !Checks.Any(c => c.Status == CheckStatus.Failed);

    /// <summary>The checks that concern only the transfer of rows.</summary>
    public IReadOnlyList<PreflightCheck> RowChecks { get; init; } = [];

    /// <summary>False if a trial of the schema would be unsafe, or would only repeat a failed check.</summary>
    public bool AllowsSchemaTrial => Checks.Except(RowChecks).All(c => c.Status != CheckStatus.Failed);
}
