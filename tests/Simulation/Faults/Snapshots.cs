using PgCluster.Tests.Simulation.Cluster;
using PgCluster.Tests.Simulation.Etcd;
using PgCluster.Tests.Simulation.Postgres;

namespace PgCluster.Tests.Simulation.Faults;

/// <summary>Snapshots of etcd and of every disk, taken every few seconds.</summary>
internal sealed class Snapshots(SimulatedCluster cluster)
{
    private readonly List<Snapshot> _taken = [];

    public async Task RunAsync()
    {
        while (true)
        {
            _taken.Add(Take());
            await cluster.World.Outside.After(cluster.World.Dice.Between(Seconds(1), Seconds(5)));
        }
    }

    /// <summary>A forced move replaces etcd. A snapshot of the former one would restore that, and leave the present one down.</summary>
    public Action PickEtcd()
    {
        var ofPresentEtcd = _taken.FindAll(snapshot => snapshot.Etcd == cluster.Etcd);
        return Pick(ofPresentEtcd.Count > 0 ? ofPresentEtcd : [Take()]).RestoreEtcd;
    }

    public DataFiles? PickDisk(Node node) => Pick(_taken).Disks[node];

    private Snapshot Take() => new(
        cluster.Etcd, cluster.Etcd.TakeSnapshot(),
        cluster.Nodes.ToDictionary(node => node, node => node.Server.Disk.Files is { } files ? files with { } : null));

    private Snapshot Pick(List<Snapshot> snapshots) => cluster.World.Dice.Chance(0.2) ? snapshots[^1] : cluster.World.Dice.Pick(snapshots);

    private sealed record Snapshot(EtcdServer Etcd, Action RestoreEtcd, Dictionary<Node, DataFiles?> Disks);
}
