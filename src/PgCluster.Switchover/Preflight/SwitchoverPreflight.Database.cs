namespace PgCluster.Switchover;

// What a database is besides its rows, and what has become of it since a run began.
internal static partial class SwitchoverPreflight
{
    private const string OwnPath = "run ALTER FUNCTION … SET search_path on the functions that they call";

    /// <summary>Whether a rollback would lose rows of what migrations have made since the flip.</summary>
    /// <param name="inCharge">The database that is to be left.</param>
    /// <param name="old">The one that has followed it.</param>
    /// <param name="followed">Oids of the tables whose changes were kept.</param>
    public static IReadOnlyList<PreflightCheck> OfWayBack(SwitchoverCatalog inCharge, SwitchoverCatalog old, IReadOnlySet<uint> followed) =>
    [
        Some("WayBackTables", CheckStatus.Failed, [.. inCharge.Tables.Where(t => !followed.Contains(t.Oid)).Select(t => $"{t.Name}")],
            "tables whose changes since the cutover were not recorded, so that a rollback would lose them",
            "save their rows and drop them, or return to the old database with a new move"),
        Some("WayBackSchema", CheckStatus.Failed, Texts(SchemaComparison.Compare(inCharge, old).Where(
            d => d is { Refuses: true, Target: "", What: "table" or "column" or "sequence" })),
            "objects that are missing in the old database, which is the target of the rollback",
            "apply the same schema change to the old database, or revert it in the active one"),
    ];

    private static PreflightCheck Roles(SwitchoverFacts facts, SwitchoverOptions options) => !options.CopyRoles
        ? Some("Roles", options.CopySchema ? CheckStatus.Failed : CheckStatus.Warning,
            [.. (options.NoOwner ? facts.Source.Grantees : facts.Source.UsedRoles).Except(facts.Target.Roles)],
            "roles that own moved objects or have privileges on them, and do not exist on the target",
            "create the roles on the target, or use -CopyRoles; with -NoOwner, roles that only own objects are not needed")
        : facts.RoleProblem is { } problem
            ? Fail("Roles", problem, "connect to the target as a superuser, or create the role there yourself")
            : Some("Roles", CheckStatus.Warning, RoleTransfer.Missing(facts.Source.Roles, facts.Target.Roles),
                "roles that will be created on the target server"
                + (facts.Source.Superuser ? "" : " without their passwords, which only a superuser can read"),
                facts.Source.Superuser
                    ? "check that these roles should exist on the target server"
                    : "create the login roles with their passwords before the move");

    private static IEnumerable<PreflightCheck> DatabaseChecks(SwitchoverFacts facts, SwitchoverOptions options)
    {
        var (source, target) = (facts.Source, facts.Target);
        yield return facts.Resumes && source.Changes is { } changes
            ? Some("SchemaChanges", changes.NeedsReset ? CheckStatus.Failed : CheckStatus.Warning, changes.Names,
                "schema changes on the source since the interrupted move started", changes.Remedy) with { Reason = Reason.SchemaChanged }
            : Pass("SchemaChanges", NoProblem);

        var made = options.CopyRoles ? RoleTransfer.Missing(source.Roles, target.Roles) : [];
        var brings = DatabaseMove.CopiesSettings(options);
        yield return Some("DatabaseSettings", CheckStatus.Warning,
            [.. source.Settings.Except(target.Settings)
                .Where(s => s.IsWantedBy(options) && !made.Any(s.IsServerWideFor)
                    && !(brings && target.Superuser && s.IsCopiedTo(target.Settings)))
                .Select(s => s.Name)],
            "database settings and privileges of the source that are missing or different on the target"
            + (brings && !target.Superuser ? $", and are copied only if role {target.User} may set them" : ""),
            @"set them on the target if the application needs them; \drds and \l+ in psql show them");
        yield return Some("Passwords", CheckStatus.Warning,
            [
                .. source.Logins.Where(l => l.Key != target.User && target.Logins.GetValueOrDefault(l.Key, l.Value) != l.Value)
                    .Select(l => l.Key)
            ],
            "roles whose password or password salt differs on the target, so that logins may fail after the cutover",
            "run ALTER ROLE … PASSWORD on the target with the value of pg_authid.rolpassword from the source");
        yield return Some(
            "IndexExpressions", CheckStatus.Failed, [.. source.PathBound.Where(e => e.IsIndex && options.CopySchema).Select(e => e.Text)],
            "indexes that cannot be built with the empty search_path of pg_restore", OwnPath);
        yield return facts.Orphans.Found.Count > 0
            ? Some("Orphans", CheckStatus.Failed, facts.Orphans.Found,
                "foreign keys that existing rows violate, so that they cannot be created on the target",
                "on the source, add the referenced rows, delete the violating rows, or re-create the foreign keys as NOT VALID") with
                {
                    Reason = Reason.DataRejected
                }
            : Some("Orphans", CheckStatus.Warning, facts.Orphans.Unchecked,
                "foreign keys that could not be checked in advance and are validated on the target after the copy",
                "if the validation fails, correct the rows on the source and run Start-PgSwitchover again; copied rows are kept");
        var sameVersions = source.Extensions.All(
            e => e.Value == (target.Extensions.GetValueOrDefault(e.Key) ?? target.AvailableExtensions.GetValueOrDefault(e.Key)));
        yield return Some("ExtensionTables", CheckStatus.Warning,
            [.. source.Catalog.Tables.Where(t => t.OfExtension && !sameVersions).Select(t => $"{t.Name}")],
            "extension tables whose rows will be replaced with the source's, although extension versions differ on the target",
            "use -ExcludeTable to keep the target's rows");
        yield return Some("MutableChecks", CheckStatus.Warning, source.MutableChecks,
            "check constraints that call functions that are not immutable, and may reject rows during the copy",
            "if the target rejects a row, correct it on the source, or drop the constraint until the move is finished");
        var runsAsOwners = source.Superuser && target.Superuser && !Adopts(facts, options);
        yield return Some("OwnerPrivileges", CheckStatus.Failed, runsAsOwners ? source.DeniedExpressions : [],
            "expressions that fail for the owner of their table or database, as which a superuser's move runs them",
            "grant that owner the missing privilege, or make the function SECURITY DEFINER");
        yield return Some("AdoptedCode", CheckStatus.Warning, Adopts(facts, options) ? source.OrdinaryCode : [],
            $"code of ordinary roles that the superuser {target.User} will own, "
            + "so that its SECURITY DEFINER functions, views and rules will act with a superuser's privileges",
            "review that code, or omit -NoOwner and create the roles with -CopyRoles");
        yield return Locks(source, target);
    }

    private static bool Adopts(SwitchoverFacts facts, SwitchoverOptions options) =>
        options is { CopySchema: true, NoOwner: true } && facts.Target.Superuser;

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
            Invariant($"servers whose lock table is smaller than the {needed} locks that {source.Catalog.Tables.Count} tables may need"),
            Invariant($"raise max_locks_per_transaction so that its product with max_connections is at least {needed} ")
            + "(twice that on PostgreSQL 19 and later), and restart the server");
    }
}
