namespace PgCluster.Engine.Access;

/// <summary>
/// The databases that a trial visits. In a trial, the agent opens an ordinary session in a database, and uses what that database needs from
/// the host, such as libraries and locales. The databases outside the scope keep their earlier result.
/// </summary>
internal enum TrialScope
{
    All,

    /// <summary>
    /// The databases that are new, have failed or have changed, and enough others to use each distinct library, locale or other object of
    /// the host once. An agent of version 0.4.0 tries all databases.
    /// </summary>
    Changed,

    /// <summary>The databases that have not passed a trial since the server last loaded its configuration.</summary>
    Unproven,

    /// <summary>The next few databases, so that repeated trials visit all of them in turn.</summary>
    Next,

    None,
}

/// <summary>The result of a trial of one server: whether applications could log in to its databases and work there.</summary>
/// <param name="Faults">The faults of the databases. Those of the logins follow from <paramref name="Access"/>.</param>
/// <param name="IsReadOnly">True if the configuration files set default_transaction_read_only.</param>
internal sealed record ServingSurvey(
    IReadOnlyList<ServingFault> Faults, bool IsReadOnly, AccessFacts Access, IReadOnlyList<KnownLogin> Logins, DatabaseNeeds Needs)
{
    /// <summary>After this time, a trial reports the remaining databases as not tried.</summary>
    public static readonly TimeSpan TrialTimeout = TimeSpan.FromSeconds(40);

    /// <summary>The time that a caller allows for a trial.</summary>
    public static readonly TimeSpan Timeout = TrialTimeout + (2 * NodeInspection.StepTimeout);

    /// <summary>Null for an agent of version 0.4.0.</summary>
    public IdAges? Ages { get; init; }

    /// <summary>The checksum_failures of each database that has any. Null without checksums, and for an agent of 0.4.0.</summary>
    public IReadOnlyDictionary<string, long>? ChecksumFailures { get; init; }

    /// <summary>
    /// Digests of the libraries, collations and other objects that were found in the databases. Only for <see cref="TrialScope.Changed"/>,
    /// and null for an agent of version 0.4.0.
    /// </summary>
    public IReadOnlyList<string>? Objects { get; init; }

    /// <summary>
    /// Set only for a caller with the read-only certificate role. For that caller, <see cref="Access"/> lists only the roles whose
    /// passwords expire soon.
    /// </summary>
    public LoginVerdicts? Verdicts { get; init; }
}

/// <summary>One thing that fails on a server for a database, a role or a pooler.</summary>
/// <param name="Subject">The database, role or pooler.</param>
/// <param name="Part">What fails for it. With the subject, it identifies the fault on every node.</param>
/// <param name="IsCertain">False if the trial could not run, or if the state may be intended.</param>
internal sealed record ServingFault(string Subject, string Part, string Cause, bool IsCertain = true)
{
    /// <summary>True if the running server still serves the database, and a restarted one would not.</summary>
    public bool BeginsAtRestart { get; init; }

    public FaultKind Kind { get; init; }

    /// <summary>
    /// False for an uncertain fault, and for a catalog lock. Such a lock comes from the primary: every standby replays it, and they only
    /// notice it at different times.
    /// </summary>
    public bool CountsAgainstPromotion() => IsCertain && Kind != FaultKind.CatalogLock;

    /// <summary>
    /// Whether another server has this fault too, given the faults of that server. Only faults of the same subject and part are compared. A
    /// hang matches any of them, even an uncertain one, because the other server's trial may have run out of time. Any other fault matches
    /// only a certain fault that is not a hang.
    /// </summary>
    public bool IsAmong(IEnumerable<ServingFault> faults) =>
        faults.Where(other => other.Subject == Subject && other.Part == Part)
            .Any(other => IsHang() || (other.IsCertain && !other.IsHang()));

    public bool IsHang() => Kind is FaultKind.Hang or FaultKind.CatalogLock;
}

/// <summary>A login that has succeeded.</summary>
/// <param name="IsOfPrimary">True if every node must accept it, because it came to a primary over TCP.</param>
/// <param name="IsFresh">True if one of its sessions began under the rules that are in force.</param>
/// <param name="Method">The authentication method that admitted it; null if that is unknown.</param>
/// <param name="IdleSeconds">The time since it last had a session.</param>
internal sealed record KnownLogin(SessionLogin Login, bool IsOfPrimary, bool IsFresh, string? Method = null, double IdleSeconds = 0);

/// <summary>What a server's databases and settings require of its host.</summary>
/// <param name="Locales">The locales of the C library.</param>
/// <param name="Libraries">The shared libraries that the catalogs refer to, without directory and suffix.</param>
/// <param name="Packages">The Debian packages that provide the extensions and libraries on this host.</param>
/// <param name="Unpackaged">The libraries that no package of this host provides.</param>
internal sealed record DatabaseNeeds(string[] Locales, string[] Libraries, string[] Packages, string[] Unpackaged)
{
    public static DatabaseNeeds None { get; } = new([], [], [], []);

    public static string LibraryName(string path)
    {
        var file = path.Trim(' ', '"').Split('/')[^1];
        return file.EndsWith(".so", StringComparison.Ordinal) ? file[..^".so".Length] : file;
    }

    public static IEnumerable<string> LibrariesIn(string setting) => setting.Split(',').Select(LibraryName).Where(name => name.Length > 0);

    /// <summary>The needs of all hosts together. A library counts as unpackaged only if it is so on every host.</summary>
    public static DatabaseNeeds Of(IReadOnlyCollection<DatabaseNeeds> hosts)
    {
        return new(
            All(needs => needs.Locales), All(needs => needs.Libraries), All(needs => needs.Packages),
            [.. All(needs => needs.Unpackaged).Where(library => hosts.All(needs => needs.Unpackaged.Contains(library)))]);

        string[] All(Func<DatabaseNeeds, string[]> part) => [.. hosts.SelectMany(part).Distinct().Order(StringComparer.Ordinal)];
    }
}
