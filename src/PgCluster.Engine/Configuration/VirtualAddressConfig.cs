using System.Net;

namespace PgCluster.Engine.Configuration;

/// <summary>The values of virtual_address.follows.</summary>
internal enum AddressTarget
{
    /// <summary>Any node whose pooler works. A planned failover does not move the address.</summary>
    Pooler,

    /// <summary>The leader, while its server is the primary.</summary>
    Primary,
}

/// <summary>The address through which clients reach one node at a time: its pooler, or its server if that is the primary.</summary>
internal sealed record VirtualAddressConfig
{
    public static readonly ConfigKind<string> UnicastAddress = new TextKind<string>(
        "IP address", "an IPv4 or IPv6 address of a host, without a prefix length or a port",
        (text, _) => (text.Length == 0 ? "" : Normalize(text)) is { } ip ? new(ip) : null, text => text);

    /// <summary>Empty for none.</summary>
    public string Ip { get; init; } = "";

    public ConfigList<string> Callback { get; init; } = [];

    public AddressTarget Follows { get; init; }

    public bool IsEnabled => Ip.Length > 0;

    public bool IsOnPrimary => IsEnabled && Follows == AddressTarget.Primary;

    /// <summary>The address with the port of what it follows; null if the cluster has none.</summary>
    public static HostPort? EndPointOf(ClusterConfig config) => ServerEndPointOf(config) ?? PoolerEndPointOf(config);

    /// <summary>The address with the poolers' port; null unless it follows a pooler.</summary>
    public static HostPort? PoolerEndPointOf(ClusterConfig config) =>
        config.VirtualAddress is { IsEnabled: true, Follows: AddressTarget.Pooler } address && PoolerPortsOf(config) is [var port, ..]
            ? new(address.Ip, port)
            : null;

    /// <summary>The address with the servers' port; null unless it follows the primary.</summary>
    public static HostPort? ServerEndPointOf(ClusterConfig config) =>
        config.VirtualAddress.IsOnPrimary && config.Nodes is [var node, ..] ? new(config.VirtualAddress.Ip, node.Port) : null;

    /// <summary>The ports at which a holder may have clients. The primary's pooler also accepts connections at the address.</summary>
    public static int[] ClientPortsOf(ClusterConfig config) =>
        ServerEndPointOf(config) is { } server ? [server.Port, .. PoolerPortsOf(config)] : PoolerPortsOf(config);

    /// <summary>The canonical form; null for anything but an address that can move between hosts.</summary>
    public static string? Normalize(string text)
    {
        if (!IPAddress.TryParse(text, out var address))
        {
            return null;
        }

        var firstByte = address.GetAddressBytes()[0];
        if (text.Contains(':', StringComparison.Ordinal))
        {
            // IPv6 without a zone or a port. The first byte is 0 for loopback, 0xfe for link-local, and 0xff for multicast addresses.
            var isPlain = text.All(c => char.IsAsciiHexDigit(c) || c == ':');
            return isPlain && firstByte is > 0 and < 0xfe ? address.ToString() : null;
        }

        // IPv4 in its canonical form. The first byte is 127 for loopback, and 224 or more for multicast and reserved addresses.
        return text == address.ToString() && firstByte is > 0 and not 127 and < 224 ? text : null;
    }

    public static TableSection<VirtualAddressConfig> Section() => new("virtual_address",
        "One address for all clients. It belongs to a node whose pooler works, or to the primary.",
        c => c.VirtualAddress, (c, s) => c with { VirtualAddress = s })
    {
        { "ip", UnicastAddress, a => a.Ip, (a, v) => a with { Ip = v }, "An unused address in the nodes' network. Empty for none." },
        { "follows", ConfigKinds.Choice<AddressTarget>(), a => a.Follows, (a, v) => a with { Follows = v },
            "With pooler, clients connect to the poolers' port, and a planned failover does not disconnect them. With primary, they "
            + "connect to nodes.port, and every failover moves the address. It also applies to sites.virtual_address." },
        { "callback", ConfigKinds.CommandLine, a => a.Callback, (a, v) => a with { Callback = v },
            "Program and arguments that an agent runs when its node acquires or releases the address. The event, the address and the "
            + "cluster name are appended." },
    };

    internal static IEnumerable<ConfigViolation> Check(ClusterConfig config) =>
        from option in config.Sites.Select((site, i) => (Path: $"sites[{i}].virtual_address", Ip: site.VirtualAddress))
            .Prepend((Path: "virtual_address.ip", config.VirtualAddress.Ip))
        let error = (config.VirtualAddress with { Ip = option.Ip }).FindError(config)
        where error is not null
        select new ConfigViolation([option.Path], $"{option.Path} {error}");

    private static int[] PoolerPortsOf(ClusterConfig config) =>
        [.. config.Poolers.Where(pooler => pooler.Node.Length > 0).Select(pooler => pooler.Port).Distinct()];

    private string? FindUnusedOption()
    {
        if (Callback.Count > 0)
        {
            return "is required with virtual_address.callback";
        }

        return Follows == AddressTarget.Pooler ? null : "is required with virtual_address.follows";
    }

    private string? FindError(ClusterConfig config)
    {
        if (!IsEnabled)
        {
            return config.Sites.Count > 0 ? null : FindUnusedOption();
        }

        if (!config.Manager.Has(ManagerCapability.ServerControl))
        {
            return "requires cluster.manager = \"native\"";
        }

        if (Follows == AddressTarget.Pooler && PoolerPortsOf(config).Length != 1)
        {
            return "requires poolers on the nodes, all with the same port, or virtual_address.follows = \"primary\"";
        }

        var serverPorts = config.Nodes.Select(node => node.Port).Distinct().ToList();
        if (Follows == AddressTarget.Primary && serverPorts.Count > 1)
        {
            return $"follows the primary, but the nodes have the ports {string.Join(" and ", serverPorts)}; "
                + "give all nodes the same nodes.port, or set virtual_address.follows = \"pooler\"";
        }

        if (config.Nodes.Select(n => n.Host).Concat(config.Witnesses.Select(w => w.Host)).Concat(config.Poolers.Select(p => p.Host))
            .Any(host => Normalize(host) == Ip))
        {
            return "is the address of a host; choose an unused address";
        }

        if (config.Sites.Select(site => site.VirtualAddress).Append(config.VirtualAddress.Ip).Count(ip => ip == Ip) > 1)
        {
            return "is used twice; each site needs its own address";
        }

        return null;
    }
}
