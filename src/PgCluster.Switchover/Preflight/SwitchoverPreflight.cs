using System.Globalization;
using System.Text.RegularExpressions;

namespace PgCluster.Switchover;

/// <summary>Says every reason why a switchover would fail or lose something. Pure: everything it knows is in the facts.</summary>
internal static partial class SwitchoverPreflight
{
    private const int OldestVersion = 120000;
    private const int Listed = 8;

    // The first wait of a run is for transactions that are older than the run.
    private static readonly TimeSpan LongTransaction = TimeSpan.FromSeconds(60);

    /// <summary>Judges.</summary>
    /// <param name="facts">Both servers.</param>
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
                .. LossChecks(facts, options),
                .. ActivityChecks(facts, options),
            ],
            engine,
            reasons);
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
            return (asked, ["it was asked for"]);
        }

        string[] against = [.. logical.Where(c => c.Status == CheckStatus.Failed).Select(c => $"{c.Name}: {c.Evidence}")];
        return against.Length == 0
            ? (SwitchoverEngine.Logical, ["versions, settings and rights allow logical replication"])
            : changelog.Any(c => c.Status == CheckStatus.Failed)
                ? (SwitchoverEngine.Logical, ["neither engine can be used as things are; logical replication asks for", .. against])
                : (SwitchoverEngine.Changelog, ["logical replication is not available", .. against]);
    }

    private static PreflightCheck Options(SwitchoverOptions options)
    {
        const string Name = "Options";
        return options.Jobs is < 1 or > 64
            ? Fail(Name, Invariant($"Jobs is {options.Jobs}"), "give 1 to 64", Reason.InvalidArgument)
            : options.MaxLag < 0
                ? Fail(Name, Invariant($"MaxLag is {options.MaxLag}"), "give 0 or more", Reason.InvalidArgument)
                : Pass(Name, Invariant($"{options.Jobs} jobs, at most {options.MaxLag} of lag"));
    }

    private static PreflightCheck Uri(string name, DatabaseFacts side) => side.Problem == DatabaseProblem.Uri
        ? Fail(name, side.ProblemText, "give a libpq URI: postgresql://user@host:port/database", Reason.InvalidArgument)
        : side.UriForOtherProblem.Length > 0
            ? Fail(name, $"how the other server reaches this one: {side.UriForOtherProblem}",
                "give a libpq URI: postgresql://user@host:port/database",
                Reason.InvalidArgument)
            : Pass(name, $"it leads to {side.Address}");

    private static PreflightCheck Reachable(string name, DatabaseFacts side) => side.Problem switch
    {
        DatabaseProblem.Unreachable or DatabaseProblem.Denied when side.LacksHost =>
            Fail(name, $"the URI names no host, so {side.Address} was tried: {side.ProblemText}",
                "name the host; for the socket that psql takes, add host=/var/run/postgresql", Reason.PostgresUnavailable),
        DatabaseProblem.Unreachable => Fail(name, $"{side.Address} does not answer: {side.ProblemText}",
            "see that the server runs and can be reached from here",
            Reason.PostgresUnavailable),
        DatabaseProblem.Denied =>
            Fail(name, $"{side.Address} refuses: {side.ProblemText}", "see to the role, its password, pg_hba.conf and its rights",
                Reason.PostgresUnavailable),
        DatabaseProblem.Uri => Pass(name, ""),
        _ => Pass(name, $"{side.Address} answers as PostgreSQL {side.Version} to {side.User}"),
    };

    private static PreflightCheck SameDatabase(SwitchoverFacts facts) => facts.SameDatabase
        ? Fail(
            "SameDatabase", $"a lock taken in {facts.Source.Address} is seen in {facts.Target.Address}: both are the same database",
            "give another target")
        : Pass("SameDatabase", "a lock taken in the source is not seen in the target");

    private static PreflightCheck Direct(string name, DatabaseFacts side) => side.BackendChanges
        ? Fail(
            name, "the backend changes between statements: a pooler in transaction or statement mode stands in between",
            "give the server's own address")
        : side.Relayed
            ? Warn(
                name, "the backend is not the one the connection was made with: something stands in between",
                "give the server's own address")
            : Pass(name, "connections lead straight to one backend");

    private static PreflightCheck Versions(SwitchoverFacts facts)
    {
        const string Name = "Versions";
        var evidence = $"PostgreSQL {facts.Source.Version} to {facts.Target.Version}";
        return facts.Source.VersionNumber < OldestVersion || facts.Target.VersionNumber < OldestVersion
            ? Fail(Name, evidence, "PostgreSQL 12 is the oldest that is supported")
            : facts.Target.Major < facts.Source.Major
                ? Warn(
                    Name, evidence + ": back to an older major version, where types, functions and settings of the newer one are missing",
                    "try the application and the schema on the older version first")
                : PostgresVersions.Warning(facts.Target.Major) is { } untested
                    ? Warn(Name, $"{evidence}: {untested}", PostgresVersions.Remedy)
                    : Pass(Name, evidence);
    }

    private static PreflightCheck Writable(string name, DatabaseFacts side) => side.InRecovery
        ? Fail(name, $"{side.Address} is a standby", "give the primary")
        : side.ReadOnly
            ? Fail(name, $"new transactions of {side.User} in {side.Address} are read-only",
                "reset default_transaction_read_only of role, database or server")
            : Pass(name, "a primary that takes writes");

    private static PreflightCheck Pointer(string name, DatabaseFacts side) => side.State == "use_next_db"
        ? Fail(name, $"{side.Address} was left by an earlier switchover: its state is use_next_db",
            name == "SourceState"
                ? "its application uses another database now: take that as the source, or go back with -Rollback"
                : "give a fresh database as the target")
        : side.RunLocked
            ? Fail(name, $"another run holds its lock in {side.Address}", "wait for it or stop it with Stop-PgSwitchover", Reason.LockHeld)
            : side.State == "in_progress"
                ? Warn(name, $"an interrupted run left {side.Address} in_progress",
                    "Reset-PgSwitchover removes what it left, or Start-PgSwitchover resumes it")
                : Pass(name, side.State.Length == 0 ? "no switchover has been here" : "no switchover is under way");

    private static IEnumerable<PreflightCheck> ChangelogChecks(SwitchoverFacts facts, SwitchoverOptions options)
    {
        yield return Some("ChangelogKeys", CheckStatus.Failed,
            [
                .. facts.Source.Catalog.Tables.Where(t => t.Key.Count == 0)
                    .Select(t => $"{t.Name}{(t.HasDeferrableKey ? " (its primary key is deferrable)" : "")}")
            ],
            "tables without a key, whose changed rows cannot be named",
            "give them a primary key that is not deferrable or REPLICA IDENTITY USING INDEX, exclude them, or use the logical engine");
        yield return Triggers("ChangelogSource", facts.Source);
        yield return Silent("ChangelogTarget", facts.Target);
        if (options.WayBack)
        {
            yield return Triggers("ChangelogWayBackTarget", facts.Target);
            yield return Silent("ChangelogWayBackSource", facts.Source);
        }
    }

    private static PreflightCheck Triggers(string name, DatabaseFacts side) => !side.CanCreate && side.State.Length == 0
        ? Fail(name, $"{side.User} may not CREATE a schema in {side.Address}", "GRANT CREATE ON DATABASE")
        : Some(name, CheckStatus.Failed, side.Superuser ? [] : side.NoTrigger, $"tables on which {side.User} lacks TRIGGER",
            "GRANT TRIGGER on them, or connect as their owner");

    private static PreflightCheck Silent(string name, DatabaseFacts side) => side.CanSetReplicationRole
        ? Pass(name, $"{side.User} may set session_replication_role in {side.Address}")
        : Fail(name,
            $"{side.User} may not set session_replication_role in {side.Address}: triggers and foreign keys would act on carried rows",
            "connect as a superuser, or GRANT SET ON PARAMETER session_replication_role (15 and later)");

    private static PreflightCheck Schemas(DatabaseFacts source, SwitchoverOptions options) =>
        Some(
            "Schemas", CheckStatus.Failed, [.. options.Schemas.Except(source.Schemas)], "schemas the source does not have",
            "correct the names");

    private static IEnumerable<PreflightCheck> ContentChecks(SwitchoverFacts facts, SwitchoverOptions options)
    {
        var (source, target) = (facts.Source, facts.Target);
        yield return Schemas(source, options);
        yield return source.Catalog.Tables.Count == 0
            ? Fail("Tables", "no table of the source is to be moved", "correct schemas and exclusions")
            : Pass("Tables", Invariant($"{source.Catalog.Tables.Count} tables, {source.Catalog.Sequences.Count} sequences"));
        yield return Some("SourceReadable", CheckStatus.Failed, source.NotReadable, $"objects that {source.User} cannot read",
            "GRANT SELECT on them, or exclude them");
        yield return Some(
            "RowSecurity", CheckStatus.Failed, source.RowSecurity, $"tables of which row security hides rows from {source.User}",
            "connect as a role with BYPASSRLS, or as their owner");
        yield return Some("TargetRowSecurity", CheckStatus.Failed,
            target.BypassesRowSecurity ? [] : [.. source.ForcedRowSecurity.Union(target.RowSecurity)],
            $"tables whose row security would apply to {target.User} on the target, which then cannot write the carried rows",
            "connect to the target as a role with BYPASSRLS");
        yield return options.CopySchema && !target.CanCreate
            ? Fail(
                "TargetRights", $"{target.User} may not CREATE a schema in {target.Address}",
                "GRANT CREATE ON DATABASE, or connect as its owner")
            : Some("TargetRights", CheckStatus.Failed, target.NotWritable, $"objects that {target.User} may not write on the target",
            "connect as their owner or a superuser");
        yield return source.Encoding == target.Encoding
            ? Pass("Encoding", source.Encoding)
            : Fail("Encoding", $"{source.Encoding} on the source, {target.Encoding} on the target",
                $"create the target's database with ENCODING '{source.Encoding}'");
        yield return Collations(source, target);
        yield return Extensions(source, target, options);
        yield return Roles(facts, options);

        if (options.CopySchema)
        {
            yield return SchemaToolRule.Check(facts.DumpMajor, source.Major, target.Major);
            var there = target.Catalog.Tables.Where(t => !t.OfExtension).Select(t => t.Name).Concat(target.Catalog.Parents).ToHashSet();
            string[] both =
                [.. source.Catalog.Tables.Select(t => t.Name).Concat(source.Catalog.Parents).Where(there.Contains).Select(n => $"{n}")];
            yield return facts.Resumes && both.Length > 0
                ? Pass("TargetSchema", Invariant($"{both.Length} tables are there from the interrupted run"))
                : Some("TargetSchema", CheckStatus.Failed, both,
                    "tables that are on the target already, so that the schema cannot be brought over",
                    "empty the target's database, or leave CopySchema out");
        }
        else
        {
            var differences = SchemaComparison.Compare(source.Catalog, target.Catalog);
            yield return differences.Any(d => d.Refuses)
                ? Some("Schema", CheckStatus.Failed, Texts(differences.Where(d => d.Refuses)),
                    "differences of the schema that would lose or refuse rows",
                    "bring the target's schema in line, or use CopySchema with an empty target")
                : Some(
                    "Schema", CheckStatus.Warning, Texts(differences), "differences of the schema that no row fails on",
                    "see whether they are meant");
        }

        var carried = source.Catalog.Tables.Where(t => t.OfExtension || !options.CopySchema).Select(t => $"{t.Name}").ToHashSet();
        var filled = target.NotEmpty.Where(carried.Contains).ToArray();
        yield return facts.Resumes && filled.Length > 0
            ? Pass("TargetEmpty", Invariant($"{filled.Length} tables hold rows of the interrupted run"))
            : options.TruncateTarget
            ? Some(
                "TargetEmpty", CheckStatus.Warning, filled, "tables of the target hold rows, which will be removed",
                "see that nobody needs them")
            : Some("TargetEmpty", CheckStatus.Failed, filled, "tables of the target that hold rows", "empty them, or use TruncateTarget");

        yield return Warn("DiskSpace",
            Invariant($"the tables have {source.Catalog.Tables.Sum(t => t.Bytes) / 1048576.0:0.0} MiB without indexes")
                + "; no SQL says what the target's disk has free",
            "see that the target has about twice that, and WAL, free");
    }

    private static PreflightCheck Collations(DatabaseFacts source, DatabaseFacts target)
    {
        const string Name = "Collation";
        return source.Locale != target.Locale
            ? Warn(Name, $"{source.Locale} on the source, {target.Locale} on the target: texts sort and compare differently",
                "create the target's database with the source's locale")
            : source.CollationVersion != target.CollationVersion && source.CollationVersion.Length > 0 && target.CollationVersion.Length > 0
                ? Warn(Name,
                    $"{source.Locale}, version {source.CollationVersion} on the source and {target.CollationVersion} on the target: "
                        + $"texts may sort differently",
                    "nothing for indexes, which the target builds anew; range-partitioned tables by text need a look")
                : Pass(Name, source.Locale);
    }

    private static PreflightCheck Extensions(DatabaseFacts source, DatabaseFacts target, SwitchoverOptions options)
    {
        const string Name = "Extensions";
        List<string> missing = [];
        List<string> older = [];
        foreach (var (extension, version) in source.Extensions.OrderBy(e => e.Key, StringComparer.Ordinal))
        {
            var there = target.Extensions.GetValueOrDefault(extension)
                ?? (options.CopySchema ? target.AvailableExtensions.GetValueOrDefault(extension) : null);
            if (there is null)
            {
                missing.Add(
                    target.AvailableExtensions.ContainsKey(extension) ? $"{extension} (available)" : $"{extension} (not available)");
            }
            else if (CompareVersions(there, version) < 0)
            {
                older.Add($"{extension} {there} instead of {version}");
            }
        }

        return missing.Count > 0
            ? Some(Name, CheckStatus.Failed, missing, "extensions of the source that the target lacks",
                "install their packages, and CREATE EXTENSION without CopySchema")
            : older.Count > 0
                ? Some(
                    Name, CheckStatus.Warning, older, "extensions that are older on the target",
                    "ALTER EXTENSION … UPDATE, or install newer packages")
                : Pass(Name, Invariant($"{source.Extensions.Count} of the source, none missing or older on the target"));
    }

    /// <summary>Numbers in version texts compare as numbers: 1.10 is newer than 1.9.</summary>
    private static int CompareVersions(string one, string other)
    {
        long[] left = [.. Digits().Matches(one).Select(m => long.Parse(m.ValueSpan, NumberStyles.None, CultureInfo.InvariantCulture))];
        long[] right = [.. Digits().Matches(other).Select(m => long.Parse(m.ValueSpan, NumberStyles.None, CultureInfo.InvariantCulture))];
        return left.AsSpan().SequenceCompareTo(right);
    }

    private static PreflightCheck Muted(string name, DatabaseFacts side) => Some(name, CheckStatus.Failed,
        [.. side.ReplicaTriggers.Where(t => side.NotOwned.Any(table => t.StartsWith(table + ".", StringComparison.Ordinal)))],
        $"triggers ENABLE ALWAYS or REPLICA would act on carried rows a second time, and {side.User} may not mute them",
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
            "foreign keys from tables that are moved to tables that are not: the rows referred to would be missing",
            "move both, or drop the foreign key");
        yield return Some("ForeignKeysIn", CheckStatus.Warning,
            [
                .. catalog.ForeignKeys.Where(f => !moved.Contains(f.Table) && moved.Contains(f.Referenced))
                    .Select(f => $"{f.Table} to {f.Referenced}")
            ],
            "foreign keys from tables that are left out: TRUNCATE of the target's tables and rows kept there may break",
                "move both, or see that the target has none of those rows");
        var cyclic = ForeignKeyCycles.Find(catalog.ForeignKeys);
        yield return Pass("ForeignKeyCycles", cyclic.Count == 0 ? "none" : $"carried as they are: {List(cyclic)}");
    }

    private static IEnumerable<PreflightCheck> ActivityChecks(SwitchoverFacts facts, SwitchoverOptions options)
    {
        var source = facts.Source;
        var hidden = source.HiddenSessions > 0
            ? Invariant($"; {source.HiddenSessions} sessions cannot be seen (GRANT pg_read_all_stats)")
            : "";
        yield return source.LongestTransaction is { } longest && longest.Seconds > LongTransaction.TotalSeconds
            ? Warn("LongestTransaction",
                Invariant(
                    $"backend {longest.Name} of {longest.User} in {longest.Database} has been in a transaction for {longest.Seconds:0} s")
                    + $"; the run waits for every transaction of the server that is older than it{hidden}",
                "end it before the run")
            : hidden.Length > 0
                ? Warn("LongestTransaction", $"none seen over {LongTransaction.TotalSeconds:0} s{hidden}", "let the role see all sessions")
                : Pass("LongestTransaction", source.LongestTransaction is { } some ? Invariant($"{some.Seconds:0.0} s") : "none");
        yield return Some("Vacuum", CheckStatus.Warning, source.WraparoundVacuums,
            "tables that are being vacuumed to prevent wraparound: PostgreSQL does not cancel that, and the run waits for it",
            "start when pg_stat_progress_vacuum no longer shows them");
        yield return Some("PreparedTransactions", CheckStatus.Failed,
            [.. source.Prepared.Select(p => Invariant($"{p.Name} of {p.User} in {p.Database} ({p.Seconds:0} s)"))],
            "prepared transactions, for which the run would wait until somebody ends them", "COMMIT PREPARED or ROLLBACK PREPARED");
        if (options.Stop == SwitchoverStop.Gate)
        {
            yield return Some("Gate", CheckStatus.Failed,
                [.. source.Sessions.Where(s => !Tag().IsMatch(s.Application))
                    .Select(s => Invariant($"{s.Count} of {s.User} as {(s.Application.Length > 0 ? s.Application : "(no name)")}"))],
                "connections to the source without the gate, which would not follow to the target",
                    "close them, give their applications the gate, or stop by pooler or read-only");
        }
    }

    private static PreflightCheck Some(string name, CheckStatus status, IReadOnlyList<string> found, string what, string remedy) =>
        found.Count == 0
            ? Pass(name, "none")
            : new(name, status, Invariant($"{found.Count}: {List(found)}: {what}"), remedy);

    private static string List(IReadOnlyList<string> all) =>
        string.Join(", ", all.Take(Listed)) + (all.Count > Listed ? Invariant($" and {all.Count - Listed} more") : "");

    private static IReadOnlyList<string> Texts(IEnumerable<SchemaDifference> differences) => [.. differences.Select(d => d.ToString())];

    private static PreflightCheck Pass(string name, string evidence) => new(name, CheckStatus.Passed, evidence);

    private static PreflightCheck Warn(string name, string evidence, string remedy) => new(name, CheckStatus.Warning, evidence, remedy);

    private static PreflightCheck Fail(string name, string evidence, string remedy, Reason reason = Reason.PreflightFailed) =>
        new(name, CheckStatus.Failed, evidence, remedy, reason);

    [GeneratedRegex("[0-9]+")]
    private static partial Regex Digits();

    // SWO's tag: type, and 16 bytes as base64url.
    [GeneratedRegex(" SWO:[A-D]:[A-Za-z0-9_-]{22}$")]
    private static partial Regex Tag();
}

/// <summary>Whether a switchover may run, and how.</summary>
/// <param name="Checks">What was looked at.</param>
/// <param name="Engine">How rows will be carried: never <see cref="SwitchoverEngine.Auto"/>.</param>
/// <param name="EngineReasons">Why this engine.</param>
internal sealed record SwitchoverAssessment(
    IReadOnlyList<PreflightCheck> Checks, SwitchoverEngine Engine, IReadOnlyList<string> EngineReasons)
{
    /// <summary>True when nothing says no.</summary>
    public bool Ready => !Checks.Any(c => c.Status == CheckStatus.Failed);
}
