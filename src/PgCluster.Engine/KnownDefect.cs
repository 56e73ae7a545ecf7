namespace PgCluster.Engine;

/// <summary>A defect of some versions of another program. The checks and the Limits page both use this table.</summary>
/// <param name="Effect">Continues a sentence that begins with the program and its version.</param>
/// <param name="Ranges">The first affected version, and the first corrected one, of each branch.</param>
internal sealed record KnownDefect(string Program, string Effect, string Handling, params (string From, string Before)[] Ranges)
{
    private const string PoolerWarning = "`PoolerDefects` warns.";

    public static KnownDefect EtcdWriteBypass { get; } = new(
        "etcd", "has roles, but lets any certificate bypass them and change the cluster's records", "`StoreRoles` warns.",
        ("3.0", "3.4.42"), ("3.5", "3.5.28"), ("3.6", "3.6.9"))
    {
        Advisories = ["CVE-2026-33343"],
    };

    /// <summary>
    /// 3.5.33, 3.6.14 and 3.7.1 correct a watch without an end (CVE-2026-73499). A read with an empty range_end is also authorized as one
    /// key, and returns all later keys. Only 3.7.5 is known to correct that.
    /// </summary>
    public static KnownDefect EtcdReadBypass { get; } = new(
        "etcd", "has roles, but may let any certificate read every key", "`StoreRoles` warns.", ("3.0", "3.7.5"));

    public static KnownDefect PoolerScramKeys { get; } = new(
        "PgBouncer", "can lock a role out after one login with a wrong password, until it reloads its users",
        "`PoolerLogins` fails for a pooler that follows the server's logins.", ("1.25.1", "1.26"));

    public static KnownDefect PoolerSharedPacket { get; } = new(
        "PgBouncer", "lets a client of a transaction pool run SQL as another role", PoolerWarning, ("1.0", "1.26.2"))
    {
        Advisories = ["CVE-2026-145683"],
    };

    public static KnownDefect PoolerSecondStartup { get; } = new(
        "PgBouncer", "lets one role log in as another", PoolerWarning, ("1.17", "1.26.1"))
    {
        Advisories = ["CVE-2026-107350"],
    };

    public static KnownDefect PoolerEmptyPassword { get; } = new(
        "PgBouncer", "admits a role that was removed from its user list, with an empty password",
        "The generated rules offer SCRAM only to listed roles.", ("1.0", "1.26.2"))
    {
        Advisories = ["CVE-2026-145680"],
    };

    public static KnownDefect PoolerAuthQuery { get; } = new(
        "PgBouncer", "admits roles without a valid password if `auth_user` is set",
        "No `auth_user` is generated.", ("1.6", "1.26.2"))
    {
        Advisories = ["CVE-2026-145678"],
    };

    public static KnownDefect PoolerEmptyOption { get; } = new(
        "PgBouncer", "hangs if a client sends an option without a name",
        "The generated `ignore_startup_parameters` ends with a comma.", ("1.20", "1.26.1"))
    {
        Advisories = ["CVE-2026-107349"],
    };

    public static KnownDefect PoolerLongName { get; } = new(
        "PgBouncer", "can crash when it logs a long user name",
        "The generated settings turn off `log_connections`.", ("1.23", "1.26.2"))
    {
        Advisories = ["CVE-2026-145687"],
    };

    public static KnownDefect PoolerMalformedLogin { get; } = new(
        "PgBouncer", "can crash or hang on a malformed login", PoolerWarning, ("1.0", "1.26"))
    {
        Advisories = ["CVE-2026-6668", "CVE-2026-19888"],
    };

    public static KnownDefect PoolerKill { get; } = new(
        "PgBouncer", "can crash when the proxy disconnects the clients of a lost primary", PoolerWarning, ("1.0", "1.26.2"))
    {
        Advisories = ["CVE-2026-145684"],
    };

    public static KnownDefect BlockBackups { get; } = new(
        "pgBackRest", "lacks block incremental backups, or can corrupt them", "PgCluster does not enable them.", ("2.0", "2.55"));

    public static IReadOnlyList<KnownDefect> All { get; } =
    [
        EtcdWriteBypass, EtcdReadBypass,
        new("etcd", "can treat a caller of its HTTP gateway as a member", "The generated settings disable the gateway.", ("3.0", "3.7.6")),
        new("etcd", "can keep its lost members when `Repair-PgCluster` rebuilds it, so that the command times out",
            "Upgrade etcd, and repeat the command.", ("3.5", "3.5.22")),
        new("etcd", "can ruin the member from which `Repair-PgCluster` rebuilds it",
            "The command first copies the member's directory.", ("3.6", "3.6.17")),
        PoolerSharedPacket, PoolerSecondStartup, PoolerEmptyPassword, PoolerAuthQuery, PoolerEmptyOption, PoolerLongName,
        PoolerMalformedLogin, PoolerKill, PoolerScramKeys,
        BlockBackups,
        new("pgBackRest", "can stall at a timeline switch while it fetches WAL in parallel",
            "A restore fetches that segment directly after 30 s.", ("2.0", "2.59")),
    ];

    /// <summary>The CVE identifiers, by which a distribution's changelog names a backported fix.</summary>
    public IReadOnlyList<string> Advisories { get; init; } = [];

    /// <summary><see cref="Effect"/> with the advisories.</summary>
    public string Summary => Advisories.Count == 0 ? Effect : $"{Effect} ({string.Join(", ", Advisories)})";

    public bool Affects(Version? version) => Ranges.Any(range => version >= new Version(range.From) && version < new Version(range.Before));

    /// <summary>A defect without an advisory cannot be recognized in a changelog.</summary>
    public bool IsFixedBy(IReadOnlySet<string> backports) => Advisories.Count > 0 && Advisories.All(backports.Contains);

    /// <summary>Null for a version without this defect.</summary>
    public string? Describe(Version? version) => Affects(version) ? $"{Program} {version} {Summary}" : null;
}
