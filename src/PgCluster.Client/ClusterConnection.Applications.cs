using PgCluster.Adapters.Postgres;
using PgCluster.Engine.Poolers;

namespace PgCluster.Client;

/// <content>What applications need to connect.</content>
internal sealed partial class ClusterConnection
{
    /// <summary>A connection string over the poolers of the configuration, without a password.</summary>
    /// <param name="database">Null for postgres.database.</param>
    /// <param name="user">Null to leave the role out.</param>
    /// <param name="caFile">The CA's file on the application's host; null for tls.ca_file, where the poolers offer TLS.</param>
    /// <param name="readOnly">True for the poolers' read-only entry of that database.</param>
    /// <param name="selected">The names of the poolers to list; empty for all.</param>
    /// <param name="site">The site to list first; null for the order of the file.</param>
    /// <exception cref="PgClusterException"><see cref="Reason.InvalidConfiguration"/>: the configuration has no pooler.</exception>
    public async Task<(string Text, IReadOnlyList<string> Warnings)> GetConnectionStringAsync(
        ClientDriver driver, string? database, string? user, string? caFile, bool readOnly, IReadOnlyList<string> selected,
        string? site, CancellationToken cancellationToken)
    {
        var poolers = await GetPoolersAsync(cancellationToken);
        var config = selected.Count == 0 ? _snapshots.Last.Config : ConnectionAdvice.Select(_snapshots.Last.Config, selected);
        poolers = [.. poolers.Where(pooler => selected.Count == 0 || config.Poolers.Any(listed => listed.Name == pooler.Name))];
        site = site is null ? null : config.SiteNamed(site);

        // The poolers of the requested site come first, because false sorts before true.
        config = config with { Poolers = [.. config.Poolers.OrderBy(pooler => config.SiteOf(pooler) != site)] };
        database ??= config.Postgres.Database;
        var advice = ConnectionAdvice.For(
            driver, config, poolers, new ClientLogin(readOnly ? ConnectionAdvice.ReadEntryOf(database, poolers) : database, user, caFile));
        return (advice.ConnectionString, [.. advice.Warnings, .. await FindUnheldAddressesAsync(config, cancellationToken)]);
    }

    /// <summary>A connection string over the servers, without a password.</summary>
    /// <param name="database">Null for postgres.database.</param>
    /// <param name="user">Null to leave the role out.</param>
    /// <param name="caFile">The CA's file on the application's host; null for postgres.ca_file.</param>
    /// <param name="readOnly">True to prefer a standby.</param>
    /// <param name="site">The site to list first; null for the order of the file.</param>
    public async Task<(string Text, IReadOnlyList<string> Warnings)> GetDirectConnectionStringAsync(
        ClientDriver driver, string? database, string? user, string? caFile, bool readOnly, string? site,
        CancellationToken cancellationToken)
    {
        var config = (await _snapshots.NowAsync(cancellationToken)).Config;
        var login = new ClientLogin(database ?? config.Postgres.Database, user, caFile)
        {
            Target = readOnly ? DirectTarget.PreferStandby : DirectTarget.Primary,
        };
        var advice = DirectAdvice.For(driver, config, login, site is null ? null : config.SiteNamed(site));
        List<string> warnings = [.. advice.Warnings];
        if (WarnOfMove(login.Database, config) is { } outdated)
        {
            warnings.Add(outdated);
        }

        if (readOnly)
        {
            return (advice.ConnectionString, warnings);
        }

        return (advice.ConnectionString, [.. warnings, .. await FindPrimaryWithoutAddressAsync(config, cancellationToken)]);
    }

    /// <inheritdoc cref="SqlScript.FindUnused"/>
    public static IReadOnlyList<string> FindUnusedParameters(QueryRequest request) => SqlScript.FindUnused(request.Sql, request.Parameters);

    /// <summary>
    /// The database of a query: the caller's, that of libpq's settings, or the one that the applications use in this cluster.
    /// </summary>
    /// <param name="named">The caller's database; null for none.</param>
    /// <returns>The warning is null unless the applications have left that database, or may have.</returns>
    public async Task<(string Database, string? Warning)> ChooseDatabaseAsync(string? named, CancellationToken cancellationToken)
    {
        var config = (await _snapshots.NowAsync(cancellationToken)).Config;
        var redirect = _snapshots.LastState?.Redirect;
        var ofApplications = redirect?.InForce is { InCluster: true } move ? move.Database : config.Postgres.Database;
        var database = named ?? UserQuery.FindDefaultDatabase(config.Nodes[0]) ?? ofApplications;
        return (database, WarnOfMove(database, config));
    }

    /// <inheritdoc cref="UserQuery"/>
    public async Task QueryAsync(string node, QueryRequest request, CancellationToken cancellationToken)
    {
        var config = (await _snapshots.NowAsync(cancellationToken)).Config;
        await UserQuery.RunAsync(config.Node(node), config, request, cancellationToken);
    }

    /// <summary>The warning for a connection that bypasses the poolers; null if no database move can have replaced that database.</summary>
    private string? WarnOfMove(string database, ClusterConfig config)
    {
        var state = _snapshots.LastState;
        if (state?.Redirect?.InForce is { } move && move.IsFrom(database, config))
        {
            return $"a database move has replaced the database {database} with {move}, so its rows may be outdated";
        }

        var couldBeMoved = config.Poolers.Count > 0 && database == config.Postgres.Database;
        if (couldBeMoved && state is null)
        {
            return $"etcd does not respond, so it is unknown whether a database move has replaced the database {database}";
        }

        return null;
    }

    /// <summary>
    /// Warns about each virtual address that no node holds. If an address was only added to the caller's file, the connection string
    /// contains it, but no client can connect to it.
    /// </summary>
    private async Task<IEnumerable<string>> FindUnheldAddressesAsync(ClusterConfig config, CancellationToken cancellationToken)
    {
        var sites = config.Poolers.Select(config.SiteOf).Distinct().Select(config.AtSite)
            .Where(site => site.VirtualAddress is { IsEnabled: true, Follows: AddressTarget.Pooler }).ToList();
        if (sites.Count == 0)
        {
            return [];
        }

        var nodes = await _snapshots.Last.Observer.ObserveNodesAsync(cancellationToken);

        // An agent of version 0.4.0 reports that it has a virtual address, but not which one. Its null counts as a match.
        return
            from site in sites
            let ip = site.VirtualAddress.Ip
            where !nodes.Any(node => node.Report?.VirtualAddress is { Holds: true } held && (held.Address ?? ip) == ip)
            select $"No node has the virtual address {ip}. Run Update-PgCluster if it is new, and otherwise Test-PgCluster.";
    }

    /// <summary>The same warning for an address that follows the primary. Only the active site's address has a holder.</summary>
    private async Task<IEnumerable<string>> FindPrimaryWithoutAddressAsync(ClusterConfig config, CancellationToken cancellationToken)
    {
        if (config.VirtualAddress.Follows != AddressTarget.Primary)
        {
            return [];
        }

        var nodes = await _snapshots.Last.Observer.ObserveNodesAsync(cancellationToken);
        return
            from primary in nodes
            where primary.IsRunningPrimary
            let address = config.AtSite(primary.Node.Site).VirtualAddress
            let holds = primary.Report?.VirtualAddress is { Holds: true, FollowsPrimary: true } held && held.Address == address.Ip
            where address.IsEnabled && !holds
            select $"The virtual address {address.Ip} does not follow the primary {primary.Name}. "
                + "Run Update-PgCluster if it is new, and otherwise Test-PgCluster.";
    }
}
