using System.Globalization;
using PgCluster.Engine.Rules;
using PgCluster.Engine.State;

namespace PgCluster.Adapters.PgBouncer;

/// <summary>Finds errors that would make PgBouncer reject a configuration or send clients to a server other than the primary.</summary>
internal static class PgBouncerFileCheck
{
    private const int DefaultPort = 5432;

    private static readonly string[] Sections = ["databases", "pgbouncer", "users", "peers"];

    // DatabaseParameters is complete for minor versions below this one. Later versions may add parameters.
    private const int UnknownMinor = 27;

    private static readonly string[] DatabaseParameters =
    [
        "dbname", "host", "port", "user", "password", "auth_user", "auth_dbname", "auth_query", "client_encoding", "datestyle", "timezone",
        "application_name", "connect_query", "pool_mode",
        "pool_size", "min_pool_size", "reserve_pool", "reserve_pool_size", "max_db_connections", "max_db_client_connections",
        "server_lifetime", "query_wait_timeout", "load_balance_hosts",
    ];

    /// <summary>Returns the first error, with file and line; null when there is none.</summary>
    /// <param name="file">The configuration, rendered with the primary's address.</param>
    /// <param name="primary">The primary's address.</param>
    /// <param name="running">The PgBouncer that will read the configuration; null when unknown.</param>
    public static string? MistakeIn(PgBouncerFile file, PrimaryAddress primary, PoolerSetup? running) =>
        file.Mistake ?? file.Entries.Select(entry => MistakeIn(entry, primary, running)).FirstOrDefault(mistake => mistake is not null);

    private static string? MistakeIn(PgBouncerEntry entry, PrimaryAddress primary, PoolerSetup? running) => entry switch
    {
        _ when entry.Value.Contains("{{", StringComparison.Ordinal) =>
            $"{entry.Place}: variables are not substituted in included files; move {entry.Name} to the template",
        _ when !Sections.Contains(entry.Section) => $"{entry.Place}: PgBouncer has no section [{entry.Section}]",
        { Section: "pgbouncer" } when running is not null && !running.Settings.ContainsKey(entry.Name) =>
            $"{entry.Place}: PgBouncer {running.Version} has no setting {entry.Name}",
        { Section: "databases" } => FindDatabaseError(entry, primary, running),
        _ => null,
    };

    private static string? FindDatabaseError(PgBouncerEntry entry, PrimaryAddress primary, PoolerSetup? running)
    {
        if (entry.Parameters() is not { } parameters)
        {
            return $"{entry.Place}: the connection string of database {entry.Name} is not a list of name=value pairs";
        }

        if (parameters.FirstOrDefault(p => p.Value.Contains('\t', StringComparison.Ordinal)) is { Key: not null } tab)
        {
            return $"{entry.Place}: {tab.Key} of database {entry.Name} contains a TAB; PgBouncer accepts only spaces between parameters";
        }

        if (running?.IsAtLeast(1, UnknownMinor) == false
            && parameters.FirstOrDefault(p => !DatabaseParameters.Contains(p.Key)) is { Key: { } unknown })
        {
            return $"{entry.Place}: database {entry.Name} has the unknown parameter {unknown}";
        }

        var host = parameters.LastOrDefault(p => p.Key == "host").Value ?? "a Unix socket";
        var port = parameters.LastOrDefault(p => p.Key == "port").Value is { } text
            ? int.TryParse(text, CultureInfo.InvariantCulture, out var number) ? number : 0
            : DefaultPort;
        return port == primary.Port && string.Equals(host, primary.Host, StringComparison.OrdinalIgnoreCase) ? null : string.Create(
            CultureInfo.InvariantCulture,
            $"{entry.Place}: database {entry.Name} would point to {host}, port {port}, when the primary is {primary.ToHostAndPort()}; "
                + $"write host={{{{.Host}}}} port={{{{.Port}}}}, or move this database to a separate PgBouncer");
    }
}
