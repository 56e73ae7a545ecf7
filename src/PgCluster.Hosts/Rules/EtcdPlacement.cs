namespace PgCluster.Hosts;

/// <summary>Decides which hosts run etcd. Each result has the client URL by host name.</summary>
internal static class EtcdPlacement
{
    private const int MinMembers = 3;

    /// <summary>Empty unless every endpoint is on a node or witness of its own: otherwise PgCluster does not manage etcd.</summary>
    public static IReadOnlyDictionary<string, Uri> Current(ClusterConfig config)
    {
        var members = config.Etcd.Endpoints.Select(endpoint => new Uri(endpoint))
            .Select(url => (Candidates(config).FirstOrDefault(host => host.Address == url.DnsSafeHost)?.Name, Url: url)).ToList();
        return members.TrueForAll(member => member.Name is not null) && members.DistinctBy(member => member.Name).Count() == members.Count
            ? members.ToDictionary(member => member.Name!, member => member.Url)
            : [];
    }

    /// <summary>Keeps the remaining members, and adds every witness. Further hosts bring the number to three, or make it odd.</summary>
    /// <param name="unavailable">Hosts that stay members if they are, but cannot become one.</param>
    public static IReadOnlyDictionary<string, Uri> After(
        ClusterConfig config, IEnumerable<string> departing, IEnumerable<string> unavailable)
    {
        var members = Current(config).ExceptBy(departing, member => member.Key).ToDictionary();
        var spares = Candidates(config).ExceptBy([.. members.Keys, .. departing, .. unavailable], host => host.Name);
        foreach (var host in Current(config).Count == 0 ? [] : spares.OrderBy(host => host.Kind != HostKind.Witness).ToList())
        {
            if (host.Kind == HostKind.Witness || members.Count < MinMembers || members.Count % 2 == 0)
            {
                members[host.Name] = UrlOf(host.Address);
            }
        }

        return members;
    }

    public static IEnumerable<PreflightCheck> Check(IReadOnlyDictionary<string, Uri> members) => members.Count is 0 or >= MinMembers
        ? []
        : [new(
            "HostLoss", CheckStatus.Warning, $"etcd will run only on {string.Join(" and ", members.Keys)}, and survive no loss of a host",
            "add a node or a witness with Add-PgClusterNode -Install")];

    public static Uri UrlOf(string address) => new($"https://{new HostPort(address, ClusterBlueprint.EtcdPort)}");

    public static string Origin(Uri url) => url.GetLeftPart(UriPartial.Authority);

    public static string PeerUrl(Uri client) => Origin(new UriBuilder(client) { Port = EtcdSettings.PeerPort }.Uri);

    private static IEnumerable<HostRoles> Candidates(ClusterConfig config) =>
        HostRoles.All(config).Where(host => host.Kind != HostKind.Pooler);
}
