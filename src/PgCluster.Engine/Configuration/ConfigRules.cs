using System.Globalization;
using System.Net;

namespace PgCluster.Engine.Configuration;

/// <summary>The constraints between options, except for timeouts (<see cref="TimeoutRules"/>).</summary>
internal static class ConfigRules
{
    /// <summary>The rules this configuration breaks; empty when all hold.</summary>
    /// <param name="config">Values that are each well formed.</param>
    public static IReadOnlyList<ConfigViolation> Check(ClusterConfig config)
    {
        var etcd = config.Etcd;
        var tls = config.Tls;
        var certificate = config.Certificate;
        return
        [
            .. AllOrNone(("tls.ca_file", tls.CaFile), ("tls.cert_file", tls.CertFile), ("tls.key_file", tls.KeyFile)),
            .. Operators(tls),
            .. AllOrNone(
                ("certificate.cert_file", certificate.CertFile), ("certificate.key_file", certificate.KeyFile),
                ("certificate.ca_file", certificate.CaFile)),
            .. certificate.Check(config),
            .. config.Ownership.Check(etcd),
            .. AllOrNone(("etcd.cert_file", etcd.CertFile), ("etcd.key_file", etcd.KeyFile)),
            .. AllOrNone(("etcd.user", etcd.User), ("etcd.password_file", etcd.PasswordFile)),
            .. AllOrNone(("patroni.cert_file", config.Patroni.CertFile), ("patroni.key_file", config.Patroni.KeyFile)),
            .. AllOrNone(("patroni.user", config.Patroni.User), ("patroni.password_file", config.Patroni.PasswordFile)),
            .. config.Patroni.Check(config),
            .. EtcdPasswordHidden(config),
            .. NodesApart(config),
            .. Unique("poolers", config.Poolers.Select(pooler => pooler.Name)),
            .. Unique("witnesses", config.Witnesses.Select(witness => witness.Name)),
            .. Unique("notifications", config.Notifications.Select(receiver => receiver.Name)),
            .. config.Notifications.SelectMany((receiver, i) => receiver.Check($"notifications[{i}]")),
            .. PgcmAddresses(config),
            .. StatusAddresses(config),
            .. WalDirectories(config),
            .. KnownNodes(config),
            .. Cascades(config),
            .. SynchronousStandbys(config),
            .. config.Backup.Check(config.Manager),
            .. VirtualAddressConfig.Check(config),
            .. Unique("sites", config.Sites.Select(site => site.Name)),
            .. SiteConfig.Check(config),
        ];
    }

    /// <summary>The rules that require unique node names, slots and addresses.</summary>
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
                $"{string.Join(" and ", given)} {(given.Count == 1 ? "is" : "are")} set without {string.Join(" and ", missing)}; "
                    + $"set {all} or none");
        }
    }

    static IEnumerable<ConfigViolation> Operators(TlsConfig tls)
    {
        if (tls.Operators.Count > 0 && !tls.Enabled)
        {
            yield return new(
                ["tls.operators", "tls.ca_file"],
                "tls.operators is set without tls.ca_file; operators are identified by their certificates, so configure [tls]");
        }

        foreach (var name in tls.DataLossOperators.Except(tls.Operators, StringComparer.OrdinalIgnoreCase))
        {
            yield return new(
                ["tls.data_loss_operators", "tls.operators"],
                $"tls.data_loss_operators contains {TomlText.Quote(name)}, which is not listed in tls.operators");
        }
    }

    // An eavesdropper who learns etcd's password can change the cluster without an operator's certificate. A file without tls.operators may
    // be older than this rule, so it only gets a warning.
    static IEnumerable<ConfigViolation> EtcdPasswordHidden(ClusterConfig config)
    {
        if (config.Tls.Operators.Count == 0 || config.Etcd.User.Length == 0)
        {
            return [];
        }

        return config.Etcd.Endpoints
            .Where(endpoint => new Uri(endpoint) is { Scheme: "http" } uri && !HostPort.IsLoopback(uri.IdnHost))
            .Select(endpoint => new ConfigViolation(
                ["etcd.endpoints", "etcd.user"],
                $"the etcd password would be sent to {endpoint} in clear text; use https:// when tls.operators is set"));
    }

    static IEnumerable<ConfigViolation> Unique(string section, IEnumerable<string> names)
    {
        // PostgreSQL compares synchronous_standby_names without regard to case, so names that differ in nothing else are one name.
        var firsts = new Dictionary<string, int>(StringComparer.OrdinalIgnoreCase);
        foreach (var (index, name) in names.Index())
        {
            if (!firsts.TryAdd(name, index))
            {
                var first = $"{section}[{firsts[name]}].name";
                var second = $"{section}[{index}].name";
                yield return new([first, second], $"{second} ({TomlText.Quote(name)}) is the same as {first}; names must be unique");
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
                    $"{path} ({TomlText.Quote(name)}) is too long for a replication slot name; "
                        + $"use at most {SlotName.LongestNode} characters, or set rejoin.slots = false"));
                continue;
            }

            var slot = SlotName.Of(name);
            if (firsts.TryAdd(slot, index))
            {
                continue;
            }

            // Unique reports the names that differ only in case.
            var other = config.Nodes[firsts[slot]].Name;
            if (!string.Equals(name, other, StringComparison.OrdinalIgnoreCase))
            {
                var first = $"nodes[{firsts[slot]}].name";
                yield return new(
                    [first, path],
                    $"{path} ({TomlText.Quote(name)}) and {first} ({TomlText.Quote(other)}) would share the replication slot "
                        + $"{slot}; use names that differ in a letter or digit, or set rejoin.slots = false");
            }
        }
    }

    static IEnumerable<ConfigViolation> OneAddressEach(ClusterConfig config, string option, Func<NodeConfig, HostPort> addressOf)
    {
        // One process at a shared address would count as two nodes.
        var firsts = new Dictionary<HostPort, int>();
        foreach (var (index, address) in config.Nodes.Select(addressOf).Index())
        {
            var place = address with { Host = Machine(address.Host) };
            if (!firsts.TryAdd(place, index))
            {
                var first = $"nodes[{firsts[place]}].{option}";
                var second = $"nodes[{index}].{option}";
                yield return new(
                    [first, second],
                    $"{second} ({TomlText.Quote(address.ToString())}) is the same address as {first}; each node needs its own address");
            }
        }
    }

    /// <summary>Normalizes a host, so that PG01 equals pg01, and ::1 equals 0:0::1.</summary>
    static string Machine(string host) => IPAddress.TryParse(host, out var address) ? address.ToString() : host.ToUpperInvariant();

    static IEnumerable<ConfigViolation> PgcmAddresses(ClusterConfig config)
    {
        // The listener of nodes.pgcm has no TLS, so nothing else may be served at its address.
        foreach (var (index, node) in config.Nodes.Index()
            .Where(n => n.Item.Pgcm is not null && (n.Item.Pgcm == n.Item.Agent || n.Item.Pgcm == n.Item.Http)))
        {
            var other = node.Pgcm == node.Agent ? "agent" : "http";
            yield return new(
                [$"nodes[{index}].pgcm", $"nodes[{index}].{other}"],
                $"nodes[{index}].pgcm ({TomlText.Quote(node.Pgcm!.ToString())}) is the same address as nodes[{index}].{other}; "
                    + "use a different port");
        }
    }

    static IEnumerable<ConfigViolation> StatusAddresses(ClusterConfig config)
    {
        // An agent waits for a status port that is in use, so it would wait for ever for one of its own host.
        foreach (var (index, node) in config.Nodes.Index().Where(n => n.Item.Status is not null))
        {
            int?[] poolerPorts = [.. config.Poolers.Where(pooler => pooler.Node == node.Name).Select(pooler => (int?)pooler.Port)];
            int?[] taken = [node.Port, node.Agent.Port, node.Http.Port, node.Pgcm?.Port, .. poolerPorts];
            if (taken.Contains(node.Status!.Port))
            {
                yield return new(
                    [$"nodes[{index}].status"],
                    $"nodes[{index}].status ({TomlText.Quote(node.Status.ToString())}) has the port of the node's server, agent or "
                        + "pooler; use a different port");
            }
        }

        foreach (var (index, pooler) in config.Poolers.Index().Where(p => p.Item.Status is not null))
        {
            if (config.Nodes.Any(node => node.Agent == pooler.Keeper))
            {
                yield return new(
                    [$"poolers[{index}].status"],
                    $"poolers[{index}].status is set for a pooler that a node's agent controls; set nodes.status, which answers /pooler");
            }
        }
    }

    static IEnumerable<ConfigViolation> WalDirectories(ClusterConfig config)
    {
        foreach (var (index, node) in config.Nodes.Index().Where(n => n.Item is { WalDirectory.Length: > 0, DataDirectory.Length: > 0 }))
        {
            var wal = node.WalDirectory.TrimEnd('/') + "/";
            var data = node.DataDirectory.TrimEnd('/') + "/";
            if (wal.StartsWith(data, StringComparison.Ordinal) || data.StartsWith(wal, StringComparison.Ordinal))
            {
                yield return new(
                    [$"nodes[{index}].wal_directory", $"nodes[{index}].data_directory"],
                    $"nodes[{index}].wal_directory ({TomlText.Quote(node.WalDirectory)}) overlaps nodes[{index}].data_directory; "
                        + "choose two directories of which neither contains the other");
            }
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
                $"{mode} requires cluster.manager = \"native\"; use \"manual\", "
                    + "because the cluster manager sets synchronous_standby_names");
        }

        // Only one site's nodes are synchronous at a time, so the site with the most eligible nodes counts. One of them may be the primary.
        var eligibleBySite = config.Nodes.Where(node => node.MayBeSynchronous).CountBy(node => node.Site);
        var eligibleStandbys = eligibleBySite.DefaultIfEmpty().Max(site => site.Value) - 1;

        // One exception. A single server that was adopted in order to move it forms the site "origin", and the site main may still have
        // only one node. No standby is eligible until main has a second node. Mode availability works without a standby, so this state is
        // accepted.
        var hasOneNodePerSite = config.Nodes.Count == config.SiteNames.Count;
        var awaitsNodes = synchronous.Mode == SynchronousMode.Availability && hasOneNodePerSite
            && config.SiteNames.Contains(SiteConfig.Origin);
        var hasTooFewStandbys = config.Nodes.Count > 0 && synchronous.Standbys > eligibleStandbys;
        if (synchronous.Mode != SynchronousMode.Performance && hasTooFewStandbys && !awaitsNodes)
        {
            yield return new(
                ["synchronous.standbys", "synchronous.mode"],
                string.Create(
                    CultureInfo.InvariantCulture,
                    $"synchronous.standbys ({synchronous.Standbys}) exceeds the number of standbys without no_failover, no_sync "
                    + $"or replicate_from ({Math.Max(eligibleStandbys, 0)}), which {mode} does not allow; lower it or add nodes"));
        }

        if (synchronous.Mode != SynchronousMode.Performance && synchronous.Standbys >= config.Roles.Voters)
        {
            yield return new(
                ["roles.voters", "synchronous.standbys"],
                string.Create(
                    CultureInfo.InvariantCulture,
                    $"roles.voters ({config.Roles.Voters}) must be at least {synchronous.Standbys + 1} with {mode}: "
                        + $"the primary plus synchronous.standbys ({synchronous.Standbys})"));
        }
    }

    static IEnumerable<ConfigViolation> Cascades(ClusterConfig config)
    {
        foreach (var (index, node) in config.Nodes.Index().Where(n => n.Item.Cascades))
        {
            var path = $"nodes[{index}].replicate_from";
            // Collect the direct and indirect upstreams. The list grows during the loop, until no new name appears.
            var upstreams = new List<string>(node.ReplicateFrom);
            for (var i = 0; i < upstreams.Count; i++)
            {
                upstreams.AddRange([.. config.Nodes.Where(n => n.Name == upstreams[i]).SelectMany(n => n.ReplicateFrom).Except(upstreams)]);
            }

            string? problem;
            if (!config.Manager.Has(ManagerCapability.ReplicationControl))
            {
                problem = "requires cluster.manager = \"native\"";
            }
            else if (node.ReplicateFrom.FirstOrDefault(name => config.Nodes.All(n => n.Name != name)) is { } unknown)
            {
                problem = $"contains {TomlText.Quote(unknown)}, which is not the name of a node";
            }
            else if (upstreams.Contains(node.Name))
            {
                problem = $"forms a ring that returns to {node.Name}; at least one node must stream from the primary";
            }
            else
            {
                problem = null;
            }

            if (problem is not null)
            {
                yield return new([path], $"{path} {problem}");
            }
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
                        + $"expected the name of a node in [[nodes]], or no value for an application host{hint}");
            }
        }
    }
}

/// <summary>Options that are valid individually, but conflict.</summary>
/// <param name="Paths">The options concerned, for example failover.pause_timeout or nodes[1].name.</param>
/// <param name="Message">Every option with its value, and what was expected.</param>
internal sealed record ConfigViolation(IReadOnlyList<string> Paths, string Message);
