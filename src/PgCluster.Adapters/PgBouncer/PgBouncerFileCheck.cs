using System.Globalization;
using PgCluster.Engine.Rules;
using PgCluster.Engine.State;

namespace PgCluster.Adapters.PgBouncer;

/// <summary>What in a configuration keeps PgBouncer from reading it, or from leading its clients to the primary.</summary>
internal static class PgBouncerFileCheck
{
    private const int DefaultPort = 5432;

    private static readonly string[] Sections = ["databases", "pgbouncer", "users", "peers"];

    // Of all versions before this one; a later one may have more.
    private const int UnknownMinor = 27;

    private static readonly string[] DatabaseParameters =
    [
        "dbname", "host", "port", "user", "password", "auth_user", "auth_dbname", "auth_query", "client_encoding", "datestyle", "timezone",
        "application_name", "connect_query", "pool_mode",
        "pool_size", "min_pool_size", "reserve_pool", "reserve_pool_size", "max_db_connections", "max_db_client_connections",
        "server_lifetime", "query_wait_timeout", "load_balance_hosts",
    ];

    /// <summary>The first mistake, with file and line; null when there is none.</summary>
    /// <param name="file">The configuration with the primary's address in it.</param>
    /// <param name="primary">That address.</param>
    /// <param name="running">The PgBouncer that is to read it; null when unknown.</param>
    public static string? MistakeIn(PgBouncerFile file, PrimaryAddress primary, PoolerSetup? running) =>
        file.Mistake ?? file.Entries.Select(entry => MistakeIn(entry, primary, running)).FirstOrDefault(mistake => mistake is not null);

    private static string? MistakeIn(PgBouncerEntry entry, PrimaryAddress primary, PoolerSetup? running) => entry switch
    {
        _ when entry.Value.Contains("{{", StringComparison.Ordinal) =>
            $"{entry.Place}: variables are filled in in the template alone, not in what it includes: move {entry.Name} there",
        _ when !Sections.Contains(entry.Section) => $"{entry.Place}: PgBouncer has no section [{entry.Section}]",
        { Section: "pgbouncer" } when running is not null && !running.Settings.ContainsKey(entry.Name) =>
            $"{entry.Place}: PgBouncer {running.Version} does not know {entry.Name}",
        { Section: "databases" } => MistakeInDatabase(entry, primary, running),
        _ => null,
    };

    private static string? MistakeInDatabase(PgBouncerEntry entry, PrimaryAddress primary, PoolerSetup? running)
    {
        if (entry.Parameters() is not { } parameters)
        {
            return $"{entry.Place}: what database {entry.Name} has is no list of name=value";
        }

        if (parameters.FirstOrDefault(p => p.Value.Contains('\t', StringComparison.Ordinal)) is { Key: not null } tab)
        {
            return $"{entry.Place}: there is a TAB in {tab.Key} of database {entry.Name}, and PgBouncer separates parameters "
                + $"at blanks only";
        }

        if (running?.IsAtLeast(1, UnknownMinor) == false
            && parameters.FirstOrDefault(p => !DatabaseParameters.Contains(p.Key)) is { Key: { } unknown })
        {
            return $"{entry.Place}: PgBouncer does not know {unknown} of database {entry.Name}";
        }

        var host = parameters.LastOrDefault(p => p.Key == "host").Value ?? "a Unix socket";
        var port = parameters.LastOrDefault(p => p.Key == "port").Value is { } text
            ? int.TryParse(text, CultureInfo.InvariantCulture, out var number) ? number : 0
            : DefaultPort;
        return port == primary.Port && string.Equals(host, primary.Host, StringComparison.OrdinalIgnoreCase) ? null : string.Create(
            CultureInfo.InvariantCulture,
            $"{entry.Place}: database {entry.Name} would lead to {host}, port {port}, when {primary.ToHostAndPort()} is the primary: "
                + $"write host={{{{.Host}}}} port={{{{.Port}}}}, and give one that is to lead elsewhere a PgBouncer of its own");
    }
}
