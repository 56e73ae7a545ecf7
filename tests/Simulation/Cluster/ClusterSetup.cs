using System.Collections.Immutable;

namespace PgCluster.Tests.Simulation.Cluster;

/// <summary>The configuration of a run. Timeouts have the product's defaults.</summary>
/// <param name="ManualList">synchronous_standby_names in mode manual, with <c>{0}</c> for the other nodes; otherwise empty.</param>
/// <param name="ListOnPrimaryOnly">True when the standbys' files lack that list, as Patroni leaves them.</param>
/// <param name="Drift">How far a clock's rate may be from the true one.</param>
internal sealed record ClusterSetup(ClusterConfig Config, string ManualList, bool ListOnPrimaryOnly, double Drift)
{
    /// <summary>About two seconds of the simulated writes.</summary>
    public const long SmallDataLoss = 2048;

    /// <summary>This many seeds, from this one on, have two sites.</summary>
    public const long SeedsWithSites = 1_000_000;

    /// <summary>A million seeds, from this one on, have an address that follows the primary. Every fifth of them has two sites.</summary>
    public const long SeedsWithPrimaryAddress = 2_000_000;

    /// <summary>The configuration files that differ from <see cref="Config"/>, by node.</summary>
    public ImmutableDictionary<string, ClusterConfig> Overrides { get; init; } = [];

    /// <summary>True when PostgreSQL has the replication timeouts of a new cluster. Otherwise the seed chooses them.</summary>
    public bool IsNewCluster { get; init; }

    /// <summary>True when the product promises that an automatic failover loses no commit.</summary>
    public bool IsSynchronous => Config.Synchronous.Mode is SynchronousMode.Availability or SynchronousMode.Protection || ManualList != "";

    /// <summary>True when an automatic failover leaves a primary and as many standbys as its commits wait for.</summary>
    public bool CanSpareNode
    {
        get
        {
            const int OldAndNewPrimary = 2;
            return Config.Failover.Mode == FailoverMode.Automatic
                && Config.Nodes.GroupBy(n => n.Site).Min(site => site.Count(IsCandidate)) - OldAndNewPrimary >= Config.Synchronous.Standbys;

            bool IsCandidate(NodeConfig node) => Config.Synchronous.Mode == SynchronousMode.Manual ? !node.Cascades : node.MayBeSynchronous;
        }
    }

    /// <summary>Poolers are on the first two nodes.</summary>
    public static ClusterSetup Of(int nodes, SynchronousConfig synchronous, string manualList = "", FailoverConfig? failover = null)
    {
        NodeConfig[] all = [.. Enumerable.Range(1, nodes).Select(n => NodeOf($"pg{n}"))];
        var config = new ClusterConfig { Name = "simulated", Nodes = [.. all], Poolers = [.. all.Take(2).Select(PoolerOn)] };
        return new(config with { Synchronous = synchronous, Failover = failover ?? new() }, manualList, ListOnPrimaryOnly: false, Drift: 0);
    }

    /// <summary>The settings of a new cluster.</summary>
    public static ClusterSetup Shipped(int nodes = 3)
    {
        var config = NewClusterDefaults.ApplyTo(Of(nodes, new()).Config, _ => false);
        return new(config, ManualList: "", ListOnPrimaryOnly: false, Drift: 0) { IsNewCluster = true };
    }

    /// <summary>A new cluster whose last nodes form the site b. The last node has a pooler too.</summary>
    public static ClusterSetup WithSites(int main = 3, int remote = 3)
    {
        var setup = Shipped(main + remote);
        ConfigList<NodeConfig> nodes = [.. setup.Config.Nodes.Select((node, i) => i < main ? node : node with { Site = "b" })];
        return setup with { Config = setup.Config with { Nodes = nodes, Poolers = [.. setup.Config.Poolers, PoolerOn(nodes[^1])] } };
    }

    /// <summary>The same cluster with etcd at the site main, instead of a witness.</summary>
    public ClusterSetup WithoutWitness() => this with { Config = Config with { Etcd = EtcdAt(SiteConfig.Main, 1) } };

    public EtcdConfig EtcdAt(string site, int epoch) =>
        Config.Etcd with { Epoch = epoch, Endpoints = [.. Config.AtSite(site).Nodes.Select(node => $"https://{node.Host}:2379")] };

    /// <summary>Even seeds have the settings of a new cluster. Every third seed has a virtual address.</summary>
    public static ClusterSetup Choose(long seed, Dice dice)
    {
        var hasPrimaryAddress = seed is >= SeedsWithPrimaryAddress and < SeedsWithPrimaryAddress + 1_000_000;
        var hasSites = seed / SeedsWithSites == 1 || (hasPrimaryAddress && seed % 5 == 0);
        var isEven = seed % 2 == 0;
        ClusterSetup setup;
        if (hasSites)
        {
            setup = ChooseSites(dice);
        }
        else if (isEven)
        {
            setup = Shipped(nodes: dice.Pick(2, 3, 3, 3, 3, 3, 3, 3, 4, 5));
        }
        else
        {
            setup = ChooseSettings(dice);
        }

        if (dice.Chance(0.4))
        {
            setup = setup.WithBackups();
        }

        setup = setup with { Drift = dice.Chance(0.5) ? 0.02 : 0 };
        if (hasPrimaryAddress)
        {
            setup = setup.WithPrimaryAddress();
        }
        else if (seed % 3 == 0)
        {
            setup = setup.WithVirtualAddress();
        }

        if (!isEven && dice.Chance(0.2))
        {
            var deviatingNode = dice.Pick(setup.Config.Nodes).Name;
            setup = setup.With(deviatingNode, config => Edit(config, dice));
        }

        return setup;
    }

    /// <summary>Changes one of the options on which the nodes should agree.</summary>
    public static ClusterConfig Edit(ClusterConfig config, Dice dice) => (dice.Between(1, 6), config.Synchronous.Mode) switch
    {
        (1, _) => config with { Leader = config.Leader with { Failsafe = !config.Leader.Failsafe } },
        (2, _) => config with { Leader = config.Leader with { StandbyLease = Seconds(dice.Pick(0, 1, 3)) } },
        (3, _) => config with { Failover = config.Failover with { Mode = FailoverMode.Manual } },

        // In mode protection, a primary that is alone at its site rightly commits nothing.
        (4, SynchronousMode.Availability) when config.Nodes.CountBy(node => node.Site).All(site => site.Value > 1) =>
            config with { Synchronous = config.Synchronous with { Mode = SynchronousMode.Protection } },
        (4, SynchronousMode.Protection) => config with { Synchronous = config.Synchronous with { Mode = SynchronousMode.Availability } },
        _ => config with { Leader = config.Leader with { Ttl = Seconds(dice.Pick(6, 20, 30)) } },
    };

    private static ClusterSetup ChooseSites(Dice dice)
    {
        var (main, remote) = (dice.Pick(2, 3, 3, 3), dice.Pick(1, 2, 3, 3));
        var setup = remote > 1 && dice.Chance(0.6) ? WithSites(main, remote).WithoutWitness() : WithSites(main, remote);
        var mode = setup.CanSpareNode ? dice.Pick(SynchronousMode.Protection, SynchronousMode.Performance) : SynchronousMode.Performance;
        return dice.Chance(0.7) ? setup : setup with { Config = setup.Config with { Synchronous = new() { Mode = mode } } };
    }

    /// <summary>A cluster of one site with random settings. A value that is repeated among the choices is more likely.</summary>
    private static ClusterSetup ChooseSettings(Dice dice)
    {
        var count = dice.Pick(2, 3, 3, 3, 3, 3, 4, 4, 5);
        var standbys = count > 3 && dice.Chance(0.3) ? 2 : 1;
        var noFailoverNode = count > standbys + 1 && dice.Chance(0.15) ? $"pg{count}" : null;
        var mode = dice.Pick(
            SynchronousMode.Availability, SynchronousMode.Availability, SynchronousMode.Protection, SynchronousMode.Manual,
            dice.Pick(SynchronousMode.Manual, SynchronousMode.Performance));
        var method = dice.Chance(0.3) ? SynchronousMethod.First : SynchronousMethod.Any;
        var list = mode != SynchronousMode.Manual || dice.Chance(0.15) ? ""
            : dice.Pick($"ANY {standbys} ({{0}})", $"FIRST {standbys} ({{0}})", $"ANY {standbys} (*)");
        var cascading = count > standbys + 1 && dice.Chance(0.3) ? $"pg{count}" : null;
        ConfigList<string> upstreams = count > 3 && dice.Chance(0.4) ? ["pg2", "pg3"] : [dice.Pick("pg1", "pg2", "pg2", "pg2")];
        var plain = Of(count, new() { Mode = mode, Standbys = standbys, Method = method }).Config;
        var config = plain with
        {
            Nodes =
            [
                .. plain.Nodes.Select(n => n with
                {
                    Weight = dice.Between(0, 1),
                    NoFailover = n.Name == noFailoverNode,
                    ReplicateFrom = n.Name == cascading ? upstreams : [],
                }),
            ],
            Poolers = [.. dice.Shuffle(plain.Nodes).Take(2).Select(PoolerOn)],
            Leader = new()
            {
                Failsafe = dice.Chance(0.4),
                StandbyLease = dice.Chance(0.6) ? NewClusterDefaults.Leader.StandbyLease : TimeSpan.Zero,
            },
            Failover = new()
            {
                Mode = dice.Chance(0.12) ? FailoverMode.Manual : FailoverMode.Automatic,
                PrimaryCrash = dice.Chance(0.8) ? CrashPolicy.Automatic : dice.Pick(CrashPolicy.Failover, CrashPolicy.Restart),
                MaxDataLoss = dice.Chance(0.6) ? SmallDataLoss : null,
            },
        };
        return new(config, list, ListOnPrimaryOnly: list != "" && dice.Chance(0.15), Drift: 0);
    }

    public ClusterSetup With(LeaderConfig leader) => this with { Config = Config with { Leader = leader } };

    public ClusterSetup With(string node, Func<ClusterConfig, ClusterConfig> edit) =>
        this with { Overrides = Overrides.Add(node, edit(Config)) };

    public ClusterSetup WithPoolerOnEveryNode() => this with { Config = Config with { Poolers = [.. Config.Nodes.Select(PoolerOn)] } };

    public ClusterSetup WithVirtualAddress(params string[] callback) =>
        this with { Config = Config with { VirtualAddress = new() { Ip = "10.0.0.10", Callback = [.. callback] } } };

    public ClusterSetup WithPrimaryAddress() =>
        this with { Config = Config with { VirtualAddress = new() { Ip = "10.0.0.10", Follows = AddressTarget.Primary } } };

    public ClusterSetup WithoutPoolers() => this with { Config = Config with { Poolers = [] } };

    public ClusterSetup WithBackups() => this with
    {
        Config = Config with
        {
            Backup = new() { Repository = "/backups", FullInterval = default, IncrementalInterval = default, TestInterval = default },
        },
    };

    public static string DescribePolicy(ClusterConfig config) =>
        $"synchronous.mode {config.Synchronous.Mode}, failover.mode {config.Failover.Mode}, leader.ttl {config.Leader.Ttl.TotalSeconds}, "
        + $"leader.failsafe {config.Leader.Failsafe}, leader.standby_lease {config.Leader.StandbyLease.TotalSeconds}";

    /// <summary>
    /// The manual synchronous_standby_names of one node. The names are in capitals, because PostgreSQL ignores their case.
    /// </summary>
    public string ListOf(NodeConfig node) => ListOnPrimaryOnly && node != Config.Nodes[0]
        ? ""
        : ManualList.Replace(
            "{0}", string.Join(", ", Config.Nodes.Where(n => n != node && !n.Cascades).Select(n => n.Name.ToUpperInvariant())),
            StringComparison.Ordinal);

    public override string ToString() => string.Join(", ", ((string[])
    [
        $"{Config.Nodes.Count} nodes",
        DescribePolicy(Config),
        Config.Synchronous.Mode == SynchronousMode.Manual
            ? $"list '{ListOf(Config.Nodes[0])}'{(ListOnPrimaryOnly ? " on the primary only" : "")}"
            : $"{Config.Synchronous.Method} {Config.Synchronous.Standbys}",
        $"failover.max_data_loss {Config.Failover.DataLossLimit}",
        $"failover.primary_crash {Config.Failover.PrimaryCrash}",
        .. Overrides.Select(o => $"{o.Key} has ({DescribePolicy(o.Value)})").Order(StringComparer.Ordinal),
        .. Config.StoreSite is null ? (string[])[] : ["no witness"],
        .. Config.Nodes.Where(n => n.Site != SiteConfig.Main).Select(n => $"{n.Name} at {n.Site}"),
        .. Config.Nodes.Where(n => n.NoFailover).Select(n => $"{n.Name} no_failover"),
        .. Config.Nodes.Where(n => n.Cascades).Select(n => $"{n.Name} replicate_from {string.Join(' ', n.ReplicateFrom)}"),
        $"poolers on {string.Join(" and ", Config.Poolers.Select(p => p.Name))}",
        Drift > 0 ? "clocks drift" : "",
    ]).Where(part => part != ""));

    private static NodeConfig NodeOf(string name) =>
        new() { Name = name, Host = name, Agent = new(name, NodeConfig.UsualAgentPort), Http = new(name, NodeConfig.UsualHttpPort) };

    private static PoolerConfig PoolerOn(NodeConfig node) =>
        new() { Name = node.Name, Host = node.Host, Node = node.Name, Keeper = node.Agent };
}
