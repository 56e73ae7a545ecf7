using PgCluster.Engine.Configuration;
using PgCluster.Tests.Simulation.Cluster;
using PgCluster.Tests.Simulation.Postgres;

namespace PgCluster.Tests.Simulation.Faults;

/// <summary>Faults in the configuration in which a single rule prevents the damage. Planted bugs name these scenarios.</summary>
internal static class SafetyScenarios
{
    private static readonly ClusterSetup Shipped = ClusterSetup.Shipped();
    private static readonly ClusterSetup OnlyTtl = Shipped.With(new());
    private static readonly ClusterSetup OnlyFailsafe = Shipped.With(new() { Failsafe = true });

    private static readonly ClusterSetup Restarting =
        ClusterSetup.Of(3, Shipped.Config.Synchronous, failover: new() { PrimaryCrash = CrashPolicy.Restart });

    public static ClusterSetup Asynchronous { get; } =
        ClusterSetup.Of(3, new() { Mode = SynchronousMode.Performance }, failover: new() { MaxDataLoss = ClusterSetup.SmallDataLoss });

    public static ClusterSetup ProtectedPair { get; } = ClusterSetup.Of(2, new() { Mode = SynchronousMode.Protection });

    public static IEnumerable<Regression> All =>
    [
        Drill("primary-lost-with-its-best-standby", Shipped),
        Drill("failover-forced-to-a-lagging-standby", Shipped),
        Drill("lagging-standbys-return", ClusterSetup.Shipped(2)),
        Drill("primary-lost-after-its-standbys", ClusterSetup.Shipped(2)),
        Drill("primary-lost-after-its-standbys", ProtectedPair, "-in-mode-protection"),
        Drill("primary-lost-after-its-standbys", Asynchronous, "-in-mode-performance"),
        Drill("target-misses-the-shutdown-checkpoint", Asynchronous),
        Drill("crash-with-local-commits", OnlyTtl),
        Drill("old-standby-disk-and-primary-lost", Shipped),
        Drill("old-disk-started-at-boot", OnlyTtl),
        Drill("agent-frozen", OnlyTtl),
        Drill("agent-and-watchdog-stalled", Shipped),
        Drill("server-hangs", Shipped),
        Drill("cut-from-etcd", Shipped),
        Drill("leader-without-etcd-loses-its-standbys", OnlyFailsafe),
        Drill("agents-restart-after-their-promises", OnlyFailsafe),
        Drill("isolated-as-maintenance-ends", Shipped),
        Drill("etcd-returns-briefly", Shipped),
        Drill("etcd-returns-slowly", Shipped),
        Drill("reload-right-after-etcd-has-stopped", Shipped),
        Drill("planned-failover", Shipped),
        Drill("agent-reloaded", Shipped),
        Drill("host-rebooted", Shipped),
        Drill("node-drained", Shipped),
        Drill("setting-changed", Shipped),
        Drill("operation-scheduled", Shipped),
        Drill("backup-restored", Shipped.WithBackups()),
        new(Shipped, new("client-killed-during-a-change-of-settings", KillRolloutAsync)),
        new(Shipped, new("client-killed-while-the-poolers-are-paused", KillDuringPauseAsync)),
        new(Restarting, new("primary-reboots-with-an-old-disk", RebootWithOldDiskAsync) { DestroysState = true }),
        new(OnlyTtl, new("failover-forced-while-the-lease-is-held", scene => NetworkFaults.CutOffAsync(
            scene with { HoldAsync = () => scene.Cluster.Operator.FailOverAsync(new() { Force = true, AllowDataLoss = true }) },
            [scene.Cluster.Operator.Host]))),
    ];

    private static Regression Drill(string fault, ClusterSetup setup, string suffix = "") =>
        new(setup, Catalogue.Named(fault) with { Name = fault + suffix }) { IsDrill = true };

    private static Task KillRolloutAsync(Scene scene) => KillClientAsync(
        scene, dba => dba.SetAsync("work_mem", "8MB"),
        () => scene.Others.Any(n => n.Server.Postmaster!.Configuration.Managed != ManagedSettings.Default));

    private static Task KillDuringPauseAsync(Scene scene) =>
        KillClientAsync(scene, dba => dba.FailOverAsync(new()), () => scene.Victim.Server.Postmaster?.Phase != Phase.Primary);

    private static async Task KillClientAsync(Scene scene, Func<Operator, Task> start, Func<bool> isDue)
    {
        scene.Cluster.Operator.RunsLocally = true;
        var operation = start(scene.Cluster.Operator);
        await scene.UntilAsync(isDue);
        scene.Cluster.Operator.KillClients();
        await operation;
    }

    private static async Task RebootWithOldDiskAsync(Scene scene)
    {
        var old = scene.Victim.Server.Files with { };
        await scene.WaitAsync(Seconds(3), Seconds(5));
        await HostFaults.WhileOffAsync(scene.Victim, async () =>
        {
            scene.Victim.Server.Disk.Files = old;
            await scene.WaitAsync(Seconds(1), Seconds(2));
        });
    }
}
