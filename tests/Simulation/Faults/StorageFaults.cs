using PgCluster.Tests.Simulation.Postgres;

namespace PgCluster.Tests.Simulation.Faults;

/// <summary>Faults of etcd, and stored state that goes back in time.</summary>
internal static class StorageFaults
{
    public static IEnumerable<Fault> All =>
    [
        new("etcd-without-quorum", LoseQuorumAsync),
        new("etcd-full", scene => scene.DuringAsync(() => scene.Cluster.Etcd.IsFull = true, () => scene.Cluster.Etcd.IsFull = false)),
        new("etcd-restored", RestoreEtcdAsync) { DestroysState = true },
        new("disk-restored", scene => ReplaceDiskAsync(scene, scene.Snapshots.PickDisk(scene.Victim))) { DestroysState = true },
        new("disk-lost", scene => ReplaceDiskAsync(scene, null)) { DestroysState = true },
        new("old-disk-started-at-boot", StartOldDiskAsync) { DestroysState = true, OnlyAlone = true },
    ];

    private static Task LoseQuorumAsync(Scene scene)
    {
        var (etcd, process) = (scene.Cluster.Etcd, scene.Cluster.Etcd.Process);
        return scene.DuringAsync(process.Freeze, () =>
        {
            if (scene.Dice.Chance(0.7))
            {
                etcd.ExtendLeases();
            }

            process.Thaw();
        });
    }

    private static async Task RestoreEtcdAsync(Scene scene)
    {
        var restore = scene.Snapshots.PickEtcd();
        scene.Cluster.Etcd.Process.Kill();
        await scene.WaitAsync(Seconds(10), Seconds(30));
        restore();
    }

    /// <summary>
    /// The primary's host reboots within its lease with an old disk, and a service starts PostgreSQL before the agent runs.
    /// </summary>
    private static async Task StartOldDiskAsync(Scene scene)
    {
        var primary = scene.Cluster.Primary!;
        var old = primary.Server.Files with { };
        await scene.WaitAsync(Seconds(8), Seconds(12));
        await HostFaults.WhileOffAsync(primary, async () => await scene.WaitAsync(Seconds(1), Seconds(2)));
        primary.Agent!.Process.Kill();
        (primary.Server.Disk.Files, scene.Cluster.Ledger.Intruder) = (old, primary.Server);
        var intruder = primary.Server.Spawn();
        await scene.World.UntilAsync(() => intruder.AcceptsConnections, Seconds(3));
        primary.StartAgent();
        if (!await scene.World.UntilAsync(() => !intruder.Process.IsAlive, Seconds(3)))
        {
            scene.World.Fail($"{primary.Name} keeps running as the primary with less WAL than it had");
        }

        scene.Cluster.Ledger.Intruder = null;
    }

    private static Task ReplaceDiskAsync(Scene scene, DataFiles? files)
    {
        return scene.Dice.Chance(0.3) ? HostFaults.PowerCutAsync(scene, Replace) : HostFaults.WhileOffAsync(scene.Victim, async () =>
        {
            Replace();
            await scene.WaitAsync(Seconds(1), Seconds(30));
        });

        void Replace()
        {
            var (server, last) = (scene.Victim.Server, scene.Cluster.LastLeader);
            server.Say(files is null ? "the disk is empty" : $"the disk goes back to {files.Wal}, signal file: {files.Signal}");

            // The exception of docs/guarantees.md: WAL that is newer than the leader's record, while other nodes fail too.
            var recorded = (last?.Node == server.Name ? last.Flushed : last?.Replicated) ?? Lsn.Zero;
            if (!scene.IsAlone && server.Disk.Files is { } old)
            {
                var kept = files?.Wal.SharedWith(old.Wal).End ?? Lsn.Zero;
                scene.Cluster.Ledger.Forgive(kept > recorded ? kept : recorded);
            }

            server.Disk.Files = files is null ? null : files with { };
        }
    }
}
