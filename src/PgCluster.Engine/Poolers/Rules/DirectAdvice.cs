namespace PgCluster.Engine.Poolers;

/// <summary>
/// The connection string for applications that need a session of their own, such as migrations, LISTEN and advisory locks, or a login that
/// PgBouncer lacks. It lists the servers, and the driver finds the primary among them. For writes, an address that follows the primary
/// replaces the servers of its site.
/// </summary>
internal static class DirectAdvice
{
    /// <param name="login">The caller's choices, with a target. Without a CA file, postgres.ca_file is used.</param>
    /// <param name="site">The site whose nodes are listed first; null for the order of the configuration.</param>
    /// <exception cref="PgClusterException"><see cref="Reason.InvalidConfiguration"/>: the cluster has no such node.</exception>
    public static ConnectionAdvice For(ClientDriver driver, ClusterConfig config, ClientLogin login, string? site)
    {
        // Every node is listed for writes, because an operator can allow the promotion of any.
        var isForReads = login.Target == DirectTarget.PreferStandby;
        var nodes = config.Nodes.Where(node => !isForReads || !node.NoLoadBalance).OrderByDescending(node => node.Site == site).ToList();
        if (nodes.Count == 0)
        {
            throw new PgClusterException(Reason.InvalidConfiguration, $"cluster {config.Name} has no node for such a connection")
            {
                Remedy = "list the nodes in its configuration, and leave one without no_load_balance",
            };
        }

        var serverCa = config.Certificate.IsExternal ? config.Certificate.CaFile : config.Postgres.CaFile;
        var complete = login with { CaFile = login.CaFile ?? (serverCa.Length > 0 ? serverCa : null), PreparedStatements = true };
        var hosts = nodes.Select(node => FindAddress(node) ?? new HostPort(node.Host, node.Port)).Distinct();
        var text = ClientConnectionString.Build(driver, config, complete, hosts);

        // The next holder of an address resets the connections to a lost server.
        var ofDriver = FindAddress(nodes[0]) is null ? WarningsFor(driver) : [];
        return new(text, [.. ofDriver, .. ClientConnectionString.FindUnnamed(config, hosts)]);

        HostPort? FindAddress(NodeConfig node) => isForReads ? null : VirtualAddressConfig.ServerEndPointOf(config.AtSite(node.Site));
    }

    private static IEnumerable<string> WarningsFor(ClientDriver driver)
    {
        if (driver == ClientDriver.Libpq)
        {
            yield break;
        }

        var (name, timeout) = driver == ClientDriver.Jdbc ? ("JDBC", "socketTimeout") : ("Npgsql", "Command Timeout");
        yield return $"{name} cannot tell a lost server from a slow statement, so its clients can hang for 15 minutes or more. "
            + $"If all statements are short, set {timeout}.";
    }
}
