namespace PgCluster.Engine.Poolers;

/// <summary>A connection string that suits the running poolers, with warnings for what the string cannot express.</summary>
internal sealed record ConnectionAdvice(string ConnectionString, IReadOnlyList<string> Warnings)
{
    /// <summary>
    /// A pooler whose settings are unknown is assumed to require TLS, if the cluster uses it, and to lose prepared statements.
    /// </summary>
    /// <param name="observed">The poolers as their controllers report them.</param>
    /// <param name="login">The caller's choices. Without a CA file, that of the poolers is used if they offer TLS.</param>
    public static ConnectionAdvice For(ClientDriver driver, ClusterConfig config, IReadOnlyList<PoolerInfo> observed, ClientLogin login)
    {
        PoolerInfo[] known = [.. observed.Where(p => p.Settings is not null && config.Poolers.Any(listed => listed.Name == p.Name))];
        string[] unknown = [.. config.Poolers.Select(p => p.Name).Except(known.Select(p => p.Name), StringComparer.Ordinal)];

        // Each of these is a comma-separated list of poolers, and empty if there is none.
        var withoutTls = Names(p => p.Settings!.ClientTlsMode == "disable");
        var withoutPrepared = Names(p => !KeepsPreparedStatements(p));
        var withoutDatabase = Names(p => !p.HasWildcard && !p.Databases.Concat(p.ReadDatabases.Values).Contains(login.Database));
        var authority = config.Presented.CaFile;
        login = login with
        {
            CaFile = login.CaFile ?? (authority.Length > 0 && withoutTls.Length == 0 ? authority : null),
            PreparedStatements = unknown.Length == 0 && withoutPrepared.Length == 0,
        };

        List<string> warnings = [.. ClientConnectionString.FindUnnamed(config, ClientConnectionString.PoolerAddresses(config))];
        if (unknown.Length > 0)
        {
            warnings.Add(
                $"The settings of pooler {string.Join(", ", unknown)} are unknown. "
                + "The connection string assumes that it does not support prepared statements.");
        }

        if (withoutDatabase.Length > 0)
        {
            warnings.Add(
                $"Pooler {withoutDatabase} does not list database {login.Database}. Add it to the template, or use another database.");
        }

        if (withoutTls.Length > 0 && (config.Tls.Enabled || login.CaFile is not null))
        {
            warnings.Add($"Pooler {withoutTls} does not offer TLS. Set client_tls_sslmode = require in its template.");
        }

        if (withoutPrepared.Length > 0 && driver == ClientDriver.Libpq)
        {
            warnings.Add(
                $"Pooler {withoutPrepared} does not support prepared statements, and a libpq URI cannot turn them off. "
                + "Use prepare_threshold=None with psycopg, or your driver's equivalent.");
        }

        // Only libpq has tcp_user_timeout. The other drivers need no warning if the only pooler is on an application host (it has no node),
        // or if the first pooler's site has a virtual address for its poolers.
        if (driver != ClientDriver.Libpq && config.Poolers is not [{ Node: "" }]
            && config.Poolers.Take(1).Any(first => VirtualAddressConfig.PoolerEndPointOf(config.AtSite(config.SiteOf(first))) is null))
        {
            var byAddress = config.VirtualAddress.Follows == AddressTarget.Primary ? "Use -Direct" : "Set virtual_address.ip";
            warnings.Add(
                $"{(driver == ClientDriver.Jdbc ? "JDBC" : "Npgsql")} cannot tell a lost pooler host from a slow statement, "
                + $"so its clients can hang for 15 minutes or more. {byAddress}, or install a pooler on the application's "
                + "host with Add-PgClusterNode NAME -Install -PoolerOnly, and select it with -Pooler. If all statements are short, "
                + $"set {(driver == ClientDriver.Jdbc ? "socketTimeout" : "Command Timeout")} instead.");
        }

        return new(ClientConnectionString.Build(driver, config, login), warnings);

        string Names(Func<PoolerInfo, bool> which) => string.Join(", ", known.Where(which).Select(p => p.Name));
    }

    /// <summary>The configuration with only these poolers, in this order.</summary>
    /// <exception cref="PgClusterException"><see cref="Reason.PoolerNotFound"/>.</exception>
    public static ClusterConfig Select(ClusterConfig config, IEnumerable<string> poolers) => config with
    {
        VirtualAddress = new(),
        Sites = [],
        Poolers =
        [
            .. poolers.Select(name => config.Poolers.FirstOrDefault(p => p.Name.Equals(name, StringComparison.OrdinalIgnoreCase))
                ?? throw new PgClusterException(
                    Reason.PoolerNotFound,
                    $"no pooler is named {name}; the poolers are {string.Join(", ", config.Poolers.Select(p => p.Name))}")
                {
                    Target = name,
                }).Distinct(),
        ],
    };

    /// <summary>The name of the poolers' read-only entry for a database.</summary>
    /// <exception cref="PgClusterException"><see cref="Reason.InvalidConfiguration"/>: the poolers have none in common.</exception>
    public static string ReadEntryOf(string database, IReadOnlyList<PoolerInfo> poolers) =>
        poolers.Where(p => p.Settings is not null).Select(p => p.ReadDatabases.GetValueOrDefault(database)).Distinct()
            .ToArray() is [{ } entry]
            ? entry
            : throw new PgClusterException(
                Reason.InvalidConfiguration, $"the poolers have no common read-only entry for database {database}")
            {
                Remedy = $"start the poolers, and add this line to each template: {database}_ro = "
                    + $$$"""host={{.ReadHost}} port={{.ReadPort}} dbname={{{database}}}""",
            };

    /// <summary>True when a statement that a client has prepared still exists in its next transaction.</summary>
    public static bool KeepsPreparedStatements(PoolerInfo pooler) =>
        pooler.PoolMode == "session" || pooler.Settings?.MaxPreparedStatements > 0;
}
