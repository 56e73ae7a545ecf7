using System.Globalization;
using System.Net;

namespace PgCluster.Engine.Configuration;

/// <summary>What has to hold between options, time budgets apart (<see cref="BudgetRules"/>).</summary>
internal static class ConfigRules
{
    /// <summary>The rules this configuration breaks; empty when all hold.</summary>
    /// <param name="config">Values that are each well formed.</param>
    public static IReadOnlyList<ConfigViolation> Check(ClusterConfig config)
    {
        var (etcd, tls) = (config.Etcd, config.Tls);
        return
        [
            .. AllOrNone(("tls.ca_file", tls.CaFile), ("tls.cert_file", tls.CertFile), ("tls.key_file", tls.KeyFile)),
            .. Operators(tls),
            .. AllOrNone(("etcd.cert_file", etcd.CertFile), ("etcd.key_file", etcd.KeyFile)),
            .. AllOrNone(("etcd.user", etcd.User), ("etcd.password_file", etcd.PasswordFile)),
            .. EtcdPasswordHidden(config),
            .. NodesApart(config),
            .. Unique("poolers", config.Poolers.Select(pooler => pooler.Name)),
            .. Unique("notifications", config.Notifications.Select(receiver => receiver.Name)),
            .. config.Notifications.SelectMany((receiver, i) => receiver.Check($"notifications[{i}]")),
            .. PgcmAddresses(config),
            .. KnownNodes(config),
            .. SynchronousStandbys(config),
        ];
    }

    /// <summary>Those of them that keep one node from being taken for another.</summary>
    internal static IEnumerable<ConfigViolation> NodesApart(ClusterConfig config) =>
    [
        .. Unique("nodes", config.Nodes.Select(node => node.Name)),
        .. OneSlotEach(config),
        .. OneAddressEach(config, "host", node => new HostPort(node.Host, node.Port)),
        .. OneAddressEach(config, "agent", node => node.Agent),
    ];

    static IEnumerable<ConfigViolation> AllOrNone(params (string Path, string Value)[] options)
    {
        var given = options.Where(option => option.Value.Length > 0).Select(option => option.Path).ToList();
        if (given.Count > 0 && given.Count < options.Length)
        {
            var missing = options.Select(option => option.Path).Except(given);
            var all = options.Length == 2 ? "both" : "all of them";
            yield return new(
                [.. options.Select(option => option.Path)],
                $"{string.Join(" and ", given)} without {string.Join(" and ", missing)}; expected {all} or none");
        }
    }

    static IEnumerable<ConfigViolation> Operators(TlsConfig tls)
    {
        if (tls.Operators.Count > 0 && !tls.Enabled)
        {
            yield return new(
                ["tls.operators", "tls.ca_file"],
                "tls.operators without tls.ca_file; expected the certificates by whose names operators are known");
        }

        foreach (var name in tls.DataLossOperators.Except(tls.Operators, StringComparer.OrdinalIgnoreCase))
        {
            yield return new(
                ["tls.data_loss_operators", "tls.operators"],
                $"tls.data_loss_operators has {TomlText.Quote(name)}; expected names that stand in tls.operators too");
        }
    }

    // Whoever overhears that password needs no operator's certificate. A file without operators may be older than this rule, and gets a
    // warning.
    static IEnumerable<ConfigViolation> EtcdPasswordHidden(ClusterConfig config) =>
        config.Tls.Operators.Count == 0 || config.Etcd.User.Length == 0 ? []
            : config.Etcd.Endpoints.Where(endpoint => new Uri(endpoint) is { Scheme: "http" } uri && !HostPort.IsLoopback(uri.IdnHost))
                .Select(endpoint =>
                    new ConfigViolation(
                        ["etcd.endpoints", "etcd.user"],
                        $"etcd's password would go to {endpoint} in clear text; expected https:// where tls.operators is set"));

    static IEnumerable<ConfigViolation> Unique(string section, IEnumerable<string> names)
    {
        // PostgreSQL compares synchronous_standby_names without regard to case, so names that differ in nothing else are one name.
        var firsts = new Dictionary<string, int>(StringComparer.OrdinalIgnoreCase);
        foreach (var (index, name) in names.Index())
        {
            if (!firsts.TryAdd(name, index))
            {
                var (first, second) = ($"{section}[{firsts[name]}].name", $"{section}[{index}].name");
                yield return new([first, second], $"{second} is {TomlText.Quote(name)} like {first}; expected a name that no other has");
            }
        }
    }

    static IEnumerable<ConfigViolation> OneSlotEach(ClusterConfig config)
    {
        if (!config.Rejoin.Slots || !config.Manager.Has(ManagerCapability.ReplicationControl))
        {
            yield break;
        }

        var firsts = new Dictionary<string, int>(StringComparer.Ordinal);
        foreach (var (index, name) in config.Nodes.Select(node => node.Name).Index())
        {
            var path = $"nodes[{index}].name";
            if (name.Length > SlotName.LongestNode)
            {
                yield return new([path, "rejoin.slots"], string.Create(
                    CultureInfo.InvariantCulture,
                    $"{path} is {TomlText.Quote(name)}, which is too long for the name of its replication slot; "
                        + $"expected at most {SlotName.LongestNode} characters, or rejoin.slots = false"));
            }
            else if (!firsts.TryAdd(SlotName.Of(name), index)
                && !string.Equals(name, config.Nodes[firsts[SlotName.Of(name)]].Name, StringComparison.OrdinalIgnoreCase))
            {
                var (first, other) = ($"nodes[{firsts[SlotName.Of(name)]}].name", config.Nodes[firsts[SlotName.Of(name)]].Name);
                yield return new(
                    [first, path],
                    $"{path} is {TomlText.Quote(name)} and {first} {TomlText.Quote(other)}: both would have the replication slot "
                        + $"{SlotName.Of(name)}; expected names that differ in a letter or digit, or rejoin.slots = false");
            }
        }
    }

    static IEnumerable<ConfigViolation> OneAddressEach(ClusterConfig config, string option, Func<NodeConfig, HostPort> addressOf)
    {
        // What answers there would count for both.
        var firsts = new Dictionary<HostPort, int>();
        foreach (var (index, address) in config.Nodes.Select(addressOf).Index())
        {
            var place = address with { Host = Machine(address.Host) };
            if (!firsts.TryAdd(place, index))
            {
                var (first, second) = ($"nodes[{firsts[place]}].{option}", $"nodes[{index}].{option}");
                yield return new(
                    [first, second],
                    $"{second} leads to {TomlText.Quote(address.ToString())} like {first}; expected an address that no other node has");
            }
        }
    }

    /// <summary>The same for every way to write one host: PG01 and pg01, ::1 and 0:0::1.</summary>
    static string Machine(string host) => IPAddress.TryParse(host, out var address) ? address.ToString() : host.ToUpperInvariant();

    static IEnumerable<ConfigViolation> PgcmAddresses(ClusterConfig config)
    {
        // It goes without certificates there: nothing else may be served at that address.
        foreach (var (index, node) in config.Nodes.Index()
            .Where(n => n.Item.Pgcm is not null && (n.Item.Pgcm == n.Item.Agent || n.Item.Pgcm == n.Item.Http)))
        {
            var other = node.Pgcm == node.Agent ? "agent" : "http";
            yield return new(
                [$"nodes[{index}].pgcm", $"nodes[{index}].{other}"],
                $"nodes[{index}].pgcm leads to {TomlText.Quote(node.Pgcm!.ToString())} like nodes[{index}].{other}; "
                    + $"expected an address of its own");
        }
    }

    static IEnumerable<ConfigViolation> SynchronousStandbys(ClusterConfig config)
    {
        var synchronous = config.Synchronous;
        if (synchronous.Mode == SynchronousMode.Manual)
        {
            yield break;
        }

        var mode = $"synchronous.mode ({TomlText.Quote(synchronous.Mode.ToString().ToLowerInvariant())})";
        if (!config.Manager.Has(ManagerCapability.ReplicationControl))
        {
            yield return new(
                ["synchronous.mode", "cluster.manager"],
                $"{mode} needs cluster.manager \"native\"; expected \"manual\", or two managers would write synchronous_standby_names");
        }

        // The primary is one of them, and a commit that only a node has which may not lead would be lost with the primary.
        var others = config.Nodes.Count(node => !node.NoFailover) - 1;
        if (synchronous.Mode != SynchronousMode.Performance && config.Nodes.Count > 0 && synchronous.Standbys > others)
        {
            yield return new(
                ["synchronous.standbys", "synchronous.mode"],
                string.Create(
                    CultureInfo.InvariantCulture,
                    $"synchronous.standbys ({synchronous.Standbys}) with {mode} is more than the {Math.Max(others, 0)} standbys that "
                        + $"[[nodes]] without no_failover leave beside a primary; expected at most that many"));
        }

        if (synchronous.Mode != SynchronousMode.Performance && synchronous.Standbys >= config.Roles.Voters)
        {
            yield return new(
                ["roles.voters", "synchronous.standbys"],
                string.Create(
                    CultureInfo.InvariantCulture,
                    $"roles.voters ({config.Roles.Voters}) with {mode} leaves fewer voters beside the primary than synchronous.standbys "
                        + $"({synchronous.Standbys}) asks for; expected at least {synchronous.Standbys + 1}"));
        }
    }

    static IEnumerable<ConfigViolation> KnownNodes(ClusterConfig config)
    {
        var names = config.Nodes.Select(node => node.Name).ToList();
        foreach (var (index, pooler) in config.Poolers.Index())
        {
            if (pooler.Node.Length > 0 && !names.Contains(pooler.Node, StringComparer.Ordinal))
            {
                var hint = Suggestion.For(pooler.Node, names) is { } name ? $"; did you mean {TomlText.Quote(name)}?" : "";
                var path = $"poolers[{index}].node";
                yield return new(
                    [path],
                    $"{path} is {TomlText.Quote(pooler.Node)}; "
                        + $"expected the name of one of [[nodes]], or nothing for an application host{hint}");
            }
        }
    }
}

/// <summary>Options that are each well formed and do not go together.</summary>
/// <param name="Paths">The options concerned, for example failover.pause_timeout or nodes[1].name.</param>
/// <param name="Message">Every option with its value, and what was expected.</param>
internal sealed record ConfigViolation(IReadOnlyList<string> Paths, string Message);
