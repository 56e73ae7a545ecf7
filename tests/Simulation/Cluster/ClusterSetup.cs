using PgCluster.Engine.Configuration;

namespace PgCluster.Tests.Simulation.Cluster;

/// <summary>The configuration of a run. Timeouts have the product's defaults.</summary>
/// <param name="ManualList">synchronous_standby_names in mode manual, with <c>{0}</c> for a node's fellows; otherwise empty.</param>
/// <param name="ListOnPrimaryOnly">True when the standbys' files lack that list, as Patroni leaves them.</param>
/// <param name="Drift">How far a clock's rate may be from the true one.</param>
internal sealed record ClusterSetup(ClusterConfig Config, string ManualList, bool ListOnPrimaryOnly, double Drift)
{
    /// <summary>True when the product promises that an automatic failover loses no commit.</summary>
    public bool IsSynchronous => Config.Synchronous.Mode is SynchronousMode.Availability or SynchronousMode.Protection || ManualList != "";

    /// <summary>True when an automatic failover leaves a primary and as many standbys as its commits wait for.</summary>
    public bool CanSpareNode => Config.Failover.Mode == FailoverMode.Automatic
        && Config.Nodes.Count(n => Config.Synchronous.Mode == SynchronousMode.Manual ? !n.Cascades : n.MayBeSynchronous) - 2
        >= Config.Synchronous.Standbys;

    /// <summary>Poolers are on the first two nodes.</summary>
    public static ClusterSetup Of(int nodes, SynchronousConfig synchronous, string manualList = "", FailoverConfig? failover = null)
    {
        NodeConfig[] all = [.. Enumerable.Range(1, nodes).Select(n => NodeOf($"pg{n}"))];
        var config = new ClusterConfig { Name = "simulated", Nodes = [.. all], Poolers = [.. all.Take(2).Select(PoolerOn)] };
        return new(config with { Synchronous = synchronous, Failover = failover ?? new() }, manualList, false, 0);
    }

    public static ClusterSetup Choose(Dice dice)
    {
        var count = dice.Pick(2, 3, 3, 3, 3, 3, 4, 4, 5);
        var standbys = count > 3 && dice.Chance(0.3) ? 2 : 1;
        var barred = count > standbys + 1 && dice.Chance(0.15) ? $"pg{count}" : null;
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
                    Weight = dice.Between(0, 1), NoFailover = n.Name == barred, ReplicateFrom = n.Name == cascading ? upstreams : [],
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
                Mode = dice.Chance(0.07) ? FailoverMode.Manual : FailoverMode.Automatic,
                PrimaryCrash = dice.Chance(0.8) ? CrashPolicy.Automatic : dice.Pick(CrashPolicy.Failover, CrashPolicy.Restart),
            },
        };
        return new(config, list, list != "" && dice.Chance(0.15), dice.Chance(0.5) ? 0.02 : 0);
    }

    public ClusterSetup With(LeaderConfig leader) => this with { Config = Config with { Leader = leader } };

    /// <summary>Names are written in capitals, which PostgreSQL ignores.</summary>
    public string ListOf(NodeConfig node) => ListOnPrimaryOnly && node != Config.Nodes[0]
        ? ""
        : ManualList.Replace(
            "{0}", string.Join(", ", Config.Nodes.Where(n => n != node && !n.Cascades).Select(n => n.Name.ToUpperInvariant())),
            StringComparison.Ordinal);

    public override string ToString() => string.Join(", ", ((string[])
    [
        $"{Config.Nodes.Count} nodes",
        $"synchronous.mode {Config.Synchronous.Mode}",
        Config.Synchronous.Mode == SynchronousMode.Manual
            ? $"list '{ListOf(Config.Nodes[0])}'{(ListOnPrimaryOnly ? " on the primary only" : "")}"
            : $"{Config.Synchronous.Method} {Config.Synchronous.Standbys}",
        $"failover.mode {Config.Failover.Mode}",
        $"failover.primary_crash {Config.Failover.PrimaryCrash}",
        Config.Leader.Failsafe ? "leader.failsafe" : "",
        Config.Leader.StandbyLease > TimeSpan.Zero ? "leader.standby_lease" : "",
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
