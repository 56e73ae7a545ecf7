namespace PgCluster.Hosts;

/// <summary>Decides which hosts run etcd. Each result has the client URL by host name.</summary>
internal static class EtcdPlacement
{
    private const int MinMembers = 3;
    private const int MostPerSite = 2;

    /// <summary>
    /// The present members according to etcd.endpoints. An empty result means that PgCluster does not manage etcd: it is recorded as
    /// external or, in a file without that record, its endpoints are not the addresses of different nodes and witnesses.
    /// </summary>
    public static IReadOnlyDictionary<string, Uri> Current(ClusterConfig config)
    {
        Dictionary<string, Uri> members = [];
        if (!config.Ownership.OwnsEtcd)
        {
            return members;
        }

        foreach (var url in config.Etcd.Endpoints.Select(endpoint => new Uri(endpoint)))
        {
            var host = Candidates(config).FirstOrDefault(candidate => candidate.Address == url.DnsSafeHost);
            if (host is null || !members.TryAdd(host.Name, url))
            {
                return new Dictionary<string, Uri>();
            }
        }

        return members;
    }

    /// <summary>
    /// The members after the departing hosts have left. With two sites and a witness at a third place, <see cref="Spread"/> chooses them.
    /// Otherwise the remaining members stay, every witness is added, and further hosts bring the number to three or make it odd.
    /// </summary>
    /// <param name="unavailable">Hosts that cannot become a member. One that is a member already stays.</param>
    public static IReadOnlyDictionary<string, Uri> After(
        ClusterConfig config, IEnumerable<string> departing, IEnumerable<string> unavailable)
    {
        var current = Current(config);
        if (current.Count == 0)
        {
            return current;
        }

        var members = current.ExceptBy(departing, member => member.Key).ToDictionary();
        if (Spread(config, [.. departing, .. unavailable.Except(members.Keys)]) is { } spread)
        {
            return spread;
        }

        // Witnesses are first, and then the hosts of the site that has the most members.
        var spares = Candidates(config)
            .ExceptBy([.. members.Keys, .. departing, .. unavailable], host => host.Name)
            .OrderByDescending(host => host.Kind == HostKind.Witness)
            .ThenByDescending(host => members.Keys.Count(member => config.SiteOf(member) == host.Site))
            .ToList();
        foreach (var host in spares)
        {
            if (host.Kind == HostKind.Witness || members.Count < MinMembers || members.Count % 2 == 0)
            {
                members[host.Name] = UrlOf(config, host.Address);
            }
        }

        return members;
    }

    /// <summary>
    /// The members after the quorum has moved to the active site, where it belongs unless a witness decides between the sites. It does not
    /// move to a site with only one host, which would lose the quorum with that host.
    /// </summary>
    /// <param name="site">The active site; null if it is unknown.</param>
    public static IReadOnlyDictionary<string, Uri> WithActiveSite(ClusterConfig config, string? site)
    {
        var members = After(config, departing: [], unavailable: []);
        var membersFirst = Candidates(config).Select(host => host.Name).OrderByDescending(members.ContainsKey);
        var local = At(config, site, membersFirst);
        var mustMove = FollowsActiveSite(config) && local.Count >= 2 && !local.Keys.All(members.ContainsKey);
        if (!mustMove)
        {
            return members;
        }

        return local.UnionBy(members, member => member.Key).Take(MinMembers).ToDictionary();
    }

    /// <summary>True if we manage etcd on two sites, and no witness at a third place decides between them.</summary>
    public static bool FollowsActiveSite(ClusterConfig config) =>
        config.HasSites && Current(config).Count > 0 && Spread(config, excluded: []) is null;

    /// <summary>Members for one site: the first three of these hosts that are nodes or witnesses at that site.</summary>
    public static IReadOnlyDictionary<string, Uri> At(ClusterConfig config, string? site, IEnumerable<string> hosts) => hosts
        .Select(name => new HostRoles(config, name)).Where(host => host.Kind != HostKind.Pooler && host.Site == site).Take(MinMembers)
        .ToDictionary(host => host.Name, host => Current(config).GetValueOrDefault(host.Name) ?? UrlOf(config, host.Address));

    /// <summary>
    /// The member lists to pass through. The daemons learn a list only after etcd has it, so it must share a member with the previous one.
    /// </summary>
    /// <param name="repeatsCurrent">True if the daemons may not have learned the current list, as after an interruption.</param>
    public static IReadOnlyList<IReadOnlyDictionary<string, Uri>> Stages(
        IReadOnlyDictionary<string, Uri> current, IReadOnlyDictionary<string, Uri> wanted, bool repeatsCurrent = false)
    {
        if (repeatsCurrent)
        {
            return [current, .. Stages(current, wanted)];
        }

        if (wanted.Keys.Any(current.ContainsKey))
        {
            return [wanted];
        }

        // The lists share no member. From a, b, c to x, y, z, the stage in between is x, y, a.
        return [wanted.Take(MinMembers - 1).Concat(current.Take(1)).ToDictionary(), wanted];
    }

    public static IEnumerable<PreflightCheck> Check(IReadOnlyDictionary<string, Uri> members)
    {
        if (members.Count is > 0 and < MinMembers)
        {
            yield return new("HostLoss", CheckStatus.Warning,
                $"etcd will run only on {string.Join(" and ", members.Keys)}, and survive no loss of a host",
                "add a node or a witness with Add-PgClusterNode -Install");
        }
    }

    /// <summary>The port of a new member's clients, which is that of the present members.</summary>
    public static int ClientPortOf(ClusterConfig config) => Current(config).Values.FirstOrDefault()?.Port ?? EtcdConfig.UsualClientPort;

    public static Uri UrlOf(string address, int port) => new($"https://{new HostPort(address, port)}");

    public static string Origin(Uri url) => url.GetLeftPart(UriPartial.Authority);

    public static string PeerUrl(Uri client, int peerPort) => Origin(new UriBuilder(client) { Port = peerPort }.Uri);

    private static Uri UrlOf(ClusterConfig config, string address) => UrlOf(address, ClientPortOf(config));

    /// <summary>
    /// Gives both sites the same number of members, so that the witness at a third place decides between them. Null without such a witness,
    /// or without hosts at two sites.
    /// </summary>
    private static Dictionary<string, Uri>? Spread(ClusterConfig config, string[] excluded)
    {
        var current = Current(config);
        var hostsBySite = Candidates(config)
            .ExceptBy(excluded, host => host.Name)
            .OrderByDescending(host => current.ContainsKey(host.Name))
            .ToLookup(host => host.Site);
        var smallestSite = config.SiteNames.Select(site => hostsBySite[site].Count()).DefaultIfEmpty().Min();

        // A host at a third place has an empty site.
        var witness = hostsBySite[""].FirstOrDefault();
        if (!config.HasSites || smallestSite == 0 || witness is null)
        {
            return null;
        }

        var perSite = Math.Min(MostPerSite, smallestSite);
        var atSites = config.SiteNames.SelectMany(site => hostsBySite[site].Take(perSite));
        return atSites.Prepend(witness)
            .ToDictionary(host => host.Name, host => current.GetValueOrDefault(host.Name) ?? UrlOf(config, host.Address));
    }

    private static IEnumerable<HostRoles> Candidates(ClusterConfig config) =>
        HostRoles.All(config).Where(host => host.Kind != HostKind.Pooler);
}
