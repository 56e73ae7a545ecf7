using PgCluster.Playground.Hosts;

namespace PgCluster.Bench.Faults;

/// <summary>Faults in which a disk goes back in time, as when a virtual machine is restored from a snapshot.</summary>
internal static class SnapshotFaults
{
    private static readonly TimeSpan Writing = TimeSpan.FromSeconds(3);

    public static IReadOnlyList<Fault> All { get; } =
    [
        new("disk-restore", "power cut of all nodes; the primary returns first, with an older data directory", RestoreDiskAsync)
        {
            NeedsOwnEtcd = true, StopsWrites = true, LongestGap = TimeSpan.FromSeconds(60),
        },
        new("etcd-restore", "etcd restored from before a failover, while the former primary lacks the newest commits", RestoreEtcdAsync)
        {
            NeedsOwnEtcd = true, StopsWrites = true, LongestGap = TimeSpan.FromSeconds(60),
        },
    ];

    private static async Task RestoreDiskAsync(FaultScene scene)
    {
        await SaveAsync(scene, [scene.PrimaryHost], "data");
        await Task.Delay(Writing, scene.Token);
        await Task.WhenAll(scene.Cluster.DatabaseHosts.Select(host => host.PowerOffAsync(scene.Token)));
        Restore(scene.PrimaryHost, "data");
        scene.Done($"switched all nodes off, and restored the data directory of {scene.Primary}");
        await scene.HoldAsync();
        await scene.BootAsync(scene.Primary);
        await Task.Delay(TimeSpan.FromSeconds(8), scene.Token);
        await scene.BootAsync([.. scene.StandbyHosts.Select(host => host.Name)]);
    }

    private static async Task RestoreEtcdAsync(FaultScene scene)
    {
        var members = scene.Cluster.EtcdHosts;
        await SaveAsync(scene, members, "etcd");
        await scene.FailOverAsync();
        await scene.PrimaryHost.PowerOffAsync(scene.Token);
        scene.Done($"switched {scene.Primary} off");
        await Task.Delay(2 * Writing, scene.Token);
        await Task.WhenAll(members.Select(host => host.PowerOffAsync(scene.Token)));
        scene.Done("switched etcd off");
        await scene.BootAsync(scene.Primary);
        await scene.HoldAsync();
        foreach (var host in members)
        {
            Restore(host, "etcd");
        }

        await Task.WhenAll(members.Select(host => scene.Cluster.BootAsync(host, scene.Token)));
        scene.Done("started etcd from its snapshot");
    }

    /// <summary>Copies a directory of each host while all of them are frozen, so that the copies are of one moment.</summary>
    private static async Task SaveAsync(FaultScene scene, IReadOnlyList<NamespaceHost> hosts, string directory)
    {
        await Task.WhenAll(hosts.Select(host => host.FreezeAsync(scene.Token)));
        await Task.WhenAll(hosts.Select(host => Path.Combine(host.Disk, directory)).Select(path => ProgramRunner.RunCheckedAsync(
            new ProgramCommand("cp", ["--archive", "--sparse=always", path, path + ".snapshot"]),
            Reason.PlaygroundFailed, TimeSpan.FromMinutes(1), TimeProvider.System, scene.Token)));
        foreach (var host in hosts)
        {
            host.Thaw();
        }

        scene.Done($"took a snapshot of {directory} on {string.Join(", ", hosts.Select(host => host.Name))}");
    }

    private static void Restore(NamespaceHost host, string directory)
    {
        var path = Path.Combine(host.Disk, directory);
        Directory.Delete(path, recursive: true);
        Directory.Move(path + ".snapshot", path);
    }
}
