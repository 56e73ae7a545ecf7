using PgCluster.Tests.Simulation.Cluster;
using PgCluster.Tests.Simulation.Postgres;

namespace PgCluster.Tests.Simulation.Faults;

/// <summary>Snapshots of etcd and of every disk, taken every few seconds.</summary>
internal sealed class Snapshots(SimulatedCluster cluster)
{
    private readonly List<(Action RestoreEtcd, Dictionary<Node, DataFiles?> Disks)> _taken = [];

    public async Task RunAsync()
    {
        while (true)
        {
            _taken.Add(
                (cluster.Etcd.TakeSnapshot(), cluster.Nodes.ToDictionary(n => n, n => n.Server.Disk.Files is { } f ? f with { } : null)));
            await cluster.World.Outside.After(cluster.World.Dice.Between(Seconds(1), Seconds(5)));
        }
    }

    public Action PickEtcd() => Pick().RestoreEtcd;

    public DataFiles? PickDisk(Node node) => Pick().Disks[node];

    private (Action RestoreEtcd, Dictionary<Node, DataFiles?> Disks) Pick() =>
        cluster.World.Dice.Chance(0.2) ? _taken[^1] : cluster.World.Dice.Pick(_taken);
}
