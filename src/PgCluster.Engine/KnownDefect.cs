namespace PgCluster.Engine;

/// <summary>A defect of some versions of another program. The checks and the Limits page both use this table.</summary>
/// <param name="Effect">Continues a sentence that begins with the program and its version.</param>
/// <param name="Ranges">The first affected version, and the first corrected one, of each branch.</param>
internal sealed record KnownDefect(string Program, string Effect, string Handling, params (string From, string Before)[] Ranges)
{
    public static KnownDefect EtcdWriteBypass { get; } = new(
        "etcd", "has roles, but lets any certificate bypass them and change the cluster's records (CVE-2026-33343)", "`StoreRoles` warns.",
        ("3.0", "3.4.42"), ("3.5", "3.5.28"), ("3.6", "3.6.9"));

    public static KnownDefect EtcdReadBypass { get; } = new(
        "etcd", "has roles, but may let any certificate read every key", "`StoreRoles` warns.", ("3.0", "3.5.33"), ("3.6", "3.6.14"));

    public static KnownDefect PoolerScramKeys { get; } = new(
        "PgBouncer", "can lock a role out after one login with a wrong password, until it reloads its users",
        "`PoolerLogins` fails for a pooler that follows the server's logins.", ("1.25.1", "1.26"));

    public static KnownDefect BlockBackups { get; } = new(
        "pgBackRest", "lacks block incremental backups, or can corrupt them", "PgCluster does not enable them.", ("2.0", "2.55"));

    public static IReadOnlyList<KnownDefect> All { get; } =
    [
        EtcdWriteBypass, EtcdReadBypass,
        new("etcd", "can keep its lost members when `Repair-PgCluster` rebuilds it, so that the command times out",
            "Upgrade etcd, and repeat the command.", ("3.5", "3.5.22")),
        PoolerScramKeys, BlockBackups,
        new("pgBackRest", "can stall at a timeline switch while it fetches WAL in parallel",
            "A restore fetches that segment directly after 30 s.", ("2.0", "2.59")),
    ];

    public bool Affects(Version? version) => Ranges.Any(range => version >= new Version(range.From) && version < new Version(range.Before));

    /// <summary>Null for a version without this defect.</summary>
    public string? Describe(Version? version) => Affects(version) ? $"{Program} {version} {Effect}" : null;
}
