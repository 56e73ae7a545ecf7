namespace PgCluster.Switchover;

// What a database is besides its rows, and what has become of it since a run began.
internal static partial class SwitchoverPreflight
{
    private const string OwnPath = "ALTER FUNCTION … SET search_path on the functions they call";

    /// <summary>Whether a rollback would lose rows of what migrations have made since the flip.</summary>
    /// <param name="inCharge">The database that is to be left.</param>
    /// <param name="old">The one that has followed it.</param>
    /// <param name="followed">Oids of the tables whose changes were kept.</param>
    public static IReadOnlyList<PreflightCheck> OfWayBack(SwitchoverCatalog inCharge, SwitchoverCatalog old, IReadOnlySet<uint> followed) =>
    [
        Some("WayBackTables", CheckStatus.Failed, [.. inCharge.Tables.Where(t => !followed.Contains(t.Oid)).Select(t => $"{t.Name}")],
            "tables whose changes have not been kept since the flip",
            "save their rows and drop them, or move the application by a switchover of its own"),
        Some("WayBackSchema", CheckStatus.Failed, Texts(SchemaComparison.Compare(inCharge, old).Where(
            d => d is { Refuses: true, Target: "", What: "table" or "column" or "sequence" })),
            "the database that was left, which is the target now, has no place for these", "make the same change there, or take it back"),
    ];

    private static PreflightCheck Roles(SwitchoverFacts facts, SwitchoverOptions options) => !options.CopyRoles
        ? Some("Roles", options.CopySchema ? CheckStatus.Failed : CheckStatus.Warning,
            [.. (options.NoOwner ? facts.Source.Grantees : facts.Source.UsedRoles).Except(facts.Target.Roles)],
            "roles that own or use what is moved and do not exist on the target",
            "use CopyRoles, or CREATE ROLE on the target; with NoOwner no owner is needed")
        : facts.RoleProblem is { } problem
            ? Fail("Roles", problem, "connect as a superuser, or make that role on the target yourself")
            : Some("Roles", CheckStatus.Warning, RoleTransfer.Missing(facts.Source.Roles, facts.Target.Roles),
                $"roles that will be made on the target's "
                    + $"server{(facts.Source.Superuser ? "" : ", without their passwords, which only a superuser can read")}",
                facts.Source.Superuser ? "see that they are wanted there" : "make those that log in yourself before the run");

    private static IEnumerable<PreflightCheck> DatabaseChecks(SwitchoverFacts facts, SwitchoverOptions options)
    {
        var (source, target) = (facts.Source, facts.Target);
        yield return facts.Resumes && source.Changes is { } changes
            ? Some("SchemaChanges", changes.NeedsReset ? CheckStatus.Failed : CheckStatus.Warning, changes.Names,
                "changes of the source's schema since the interrupted run began", changes.Remedy) with { Reason = Reason.SchemaChanged }
            : Pass("SchemaChanges", "none");

        var made = options.CopyRoles ? RoleTransfer.Missing(source.Roles, target.Roles) : [];
        var brings = DatabaseMove.BringsSettings(options);
        yield return Some("DatabaseSettings", CheckStatus.Warning,
            [.. source.Settings.Except(target.Settings)
                .Where(s => s.IsWantedBy(options) && !made.Any(s.HoldsEverywhereFor)
                    && !(brings && target.Superuser && s.IsBroughtTo(target.Settings)))
                .Select(s => s.Name)],
            "settings and rights of the source's database that the target lacks or has otherwise"
                + (brings && !target.Superuser ? $"; the run sets only those that {target.User} may" : ""),
            @"set them on the target where the application needs them: \drds and \l+ in psql show them");
        yield return Some("Passwords", CheckStatus.Warning,
            [
                .. source.Logins.Where(l => l.Key != target.User && target.Logins.GetValueOrDefault(l.Key, l.Value) != l.Value)
                    .Select(l => l.Key)
            ],
            "roles that have another password on the target, or the same with another salt: their clients may be refused after the flip",
            "ALTER ROLE … PASSWORD on the target, with the source's rolpassword of pg_authid");
        yield return Some(
            "IndexExpressions", CheckStatus.Failed, [.. source.PathBound.Where(e => e.IsIndex && options.CopySchema).Select(e => e.Text)],
            "indexes that cannot be built with the empty search_path of pg_restore", OwnPath);
        yield return facts.Orphans.Found.Count > 0
            ? Some("Orphans", CheckStatus.Failed, facts.Orphans.Found,
                "foreign keys with rows that have no parent, so that the target would refuse them",
                "add the parents or delete the rows on the source, or make the foreign keys anew as NOT VALID") with
                {
                    Reason = Reason.DataRejected
                }
            : Some("Orphans", CheckStatus.Warning, facts.Orphans.Unchecked,
                "foreign keys whose rows could not be checked in time; the target checks them after the copy",
                "if it refuses one, correct the rows on the source and start again: the copy is kept");
        var sameVersions = source.Extensions.All(
            e => e.Value == (target.Extensions.GetValueOrDefault(e.Key) ?? target.AvailableExtensions.GetValueOrDefault(e.Key)));
        yield return Some("ExtensionTables", CheckStatus.Warning,
            [.. source.Catalog.Tables.Where(t => t.OfExtension && !sameVersions).Select(t => $"{t.Name}")],
            "tables of extensions get the source's rows, in place of those that another version on the target brings",
            "exclude them to keep the target's rows");
        yield return Some("MutableChecks", CheckStatus.Warning, source.MutableChecks,
            "checks whose functions may read other tables: their rows are copied last, and have to pass them again",
            "if the target refuses a row, correct it on the source, or drop the check until the switchover is over");
        yield return Locks(source, target);
    }

    private static PreflightCheck Locks(DatabaseFacts source, DatabaseFacts target)
    {
        // The fence locks every table and sequence. Making a table also locks its type, its TOAST table and that one's index.
        var fenced = source.Catalog.Tables.Count + source.Catalog.Sequences.Count;
        var needed = fenced + (3 * source.Catalog.Tables.Count);

        // A server takes locks beyond its limit from spare memory, about as many again.
        return Some("Locks", fenced > 2L * source.LockRoom ? CheckStatus.Failed : CheckStatus.Warning,
            [
                .. new[] { source, target }.Where(side => needed > side.LockRoom)
                    .Select(side => Invariant($"{side.Address} ({side.LockRoom})"))
            ],
            Invariant($"servers with room for fewer than the {needed} locks that {source.Catalog.Tables.Count} tables may take in ")
                + Invariant($"one transaction"),
            Invariant($"raise max_locks_per_transaction until it, times max_connections, is at least {needed}, ")
                + Invariant($"or twice that from PostgreSQL 19 on")
                + " (needs a restart)");
    }
}
