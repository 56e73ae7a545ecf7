using PgCluster.Tests.Simulation.Cluster;

namespace PgCluster.Tests.Simulation.Faults;

internal static class NetworkFaults
{
    public static IEnumerable<Fault> All => [.. Local.Select(fault => fault with { IsLocal = true }), new("partition", PartitionAsync)];

    private static IEnumerable<Fault> Local =>
    [
        new("isolated", scene => CutOffAsync(scene, [.. NodesAndAdmin(scene), scene.Cluster.Etcd.Host]))
        {
            Outage = HostFaults.LeaseAndElection, OutageWithStandbyLease = HostFaults.StandbyLeaseAndElection,
        },
        new("cut-from-etcd", scene => CutOffAsync(scene, [scene.Cluster.Etcd.Host]))
        {
            Outage = HostFaults.LeaseAndElection, SparesPrimary = setup => setup.Config.Leader.Failsafe, Weight = 2,
        },
        new("cut-from-nodes", scene => CutOffAsync(scene, NodesAndAdmin(scene)))
        {
            Outage = Seconds(20), OutageWithStandbyLease = HostFaults.StandbyLeaseAndElection,
        },
        new("cut-from-one", scene => CutOffAsync(scene, [scene.Dice.Pick([.. NodesAndAdmin(scene)])])),
        new("cut-one-way", scene => OneWayAsync(scene, scene.World.Network.CutOneWay, scene.World.Network.HealOneWay)),
        new("calls-blocked-one-way", scene => OneWayAsync(scene, scene.World.Network.Block, scene.World.Network.Unblock)),
        new("slow-network", scene => scene.DuringAsync(
            () => scene.Victim.Host.ExtraLatency = scene.Dice.Spread(Ms(10), Seconds(3)),
            () => scene.Victim.Host.ExtraLatency = TimeSpan.Zero)),
        new("lost-answers", LoseAnswersAsync),
    ];

    /// <summary>Cuts the links between one node and some others while the action runs.</summary>
    public static Task WhileCutAsync(Scene scene, Node node, IEnumerable<Node> others, Func<Task> meanwhile) =>
        CutOffAsync(scene with { Victim = node, HoldAsync = meanwhile }, [.. others.Select(n => n.Host)]);

    private static Host[] NodesAndAdmin(Scene scene) => [.. scene.Others.Select(n => n.Host), scene.Cluster.Operator.Host];

    public static Task CutOffAsync(Scene scene, Host[] others) => CutAsync(scene, [.. others.Select(other => (scene.Victim.Host, other))]);

    /// <summary>Any links, so that two hosts may both reach a third and not each other.</summary>
    private static Task PartitionAsync(Scene scene)
    {
        Host[] hosts = [scene.Victim.Host, .. NodesAndAdmin(scene), scene.Cluster.Etcd.Host];
        var links = hosts.SelectMany((one, i) => hosts.Skip(i + 1).Select(other => (one, other)));
        return CutAsync(scene, [.. links.Where(_ => scene.Dice.Chance(0.35))]);
    }

    public static Task CutAsync(Scene scene, List<(Host One, Host Other)> links)
    {
        scene.World.Trace?.Write("network", $"cut: {string.Join(", ", links.Select(l => $"{l.One.Name}-{l.Other.Name}"))}");
        return scene.DuringAsync(
            () => links.ForEach(l => scene.World.Network.Cut(l.One, l.Other)),
            () => links.ForEach(l => scene.World.Network.Heal(l.One, l.Other)));
    }

    private static Task OneWayAsync(Scene scene, Action<Host, Host> begin, Action<Host, Host> end)
    {
        var (own, isOutbound, share) = (scene.Victim.Host, scene.Dice.Chance(0.5), scene.Dice.Pick(0.5, 1));
        List<(Host From, Host To)> links =
        [
            .. NodesAndAdmin(scene).Append(scene.Cluster.Etcd.Host).Where(_ => scene.Dice.Chance(share))
                .Select(other => isOutbound ? (own, other) : (other, own)),
        ];
        scene.World.Trace?.Write("network", $"one way: {string.Join(", ", links.Select(l => $"{l.From.Name}>{l.To.Name}"))}");
        return scene.DuringAsync(() => links.ForEach(l => begin(l.From, l.To)), () => links.ForEach(l => end(l.From, l.To)));
    }

    private static Task LoseAnswersAsync(Scene scene)
    {
        var host = scene.Dice.Chance(0.2) ? scene.Cluster.Operator.Host : scene.Victim.Host;
        return scene.DuringAsync(() => host.AnswerLoss = scene.Dice.Pick(0.1, 0.5, 1), () => host.AnswerLoss = 0);
    }
}
