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
        Drill("server-hangs", Shipped),
        Drill("cut-from-etcd", Shipped),
        Drill("leader-without-etcd-loses-its-standbys", OnlyFailsafe),
        Drill("agents-restart-after-their-promises", OnlyFailsafe),
        Drill("isolated-as-maintenance-ends", Shipped),
        Drill("etcd-returns-briefly", Shipped),
        new(Shipped, new("slow-etcd-returns-briefly", scene => scene.SparingPrimaryAsync(() => InterruptSlowEtcdAsync(scene)))),
        Drill("etcd-returns-slowly", Shipped),
        Drill("reload-right-after-etcd-has-stopped", Shipped),
        Drill("planned-failover", Shipped),
        Drill("agent-reloaded", Shipped),
        Drill("host-rebooted", Shipped),
        Drill("node-drained", Shipped),
        Drill("setting-changed", Shipped),
        Drill("operation-scheduled", Shipped),
        Drill("backup-restored", Shipped.WithBackups()),
        new(ProtectedPair.WithBackups(), Catalogue.Named("backup-restored") with { Name = "backup-restored-in-mode-protection" }),
        new(UnguardedWithBackups, new("unguarded-leader-isolated-during-a-restore", scene => DuringRestoreAsync(scene, IsolateAsync))),
        new(UnguardedWithBackups, new("unguarded-leader-slow-during-a-restore", scene => DuringRestoreAsync(scene, RespondLateAsync))),
        new(Shipped, new("client-killed-during-a-change-of-settings", KillRolloutAsync)),
        new(Shipped, new("client-killed-while-the-poolers-are-paused", KillDuringPauseAsync)),
        new(Shipped, new("command-after-the-lock-has-expired", CommandWithoutLockAsync)),
        new(Shipped, new("winner-stalls-before-it-acquires-the-lease", StallWinnerAsync)),
        new(Shipped, new("voter-stalls-while-the-old-primary-runs", StallVoterAsync)),
        new(ClusterSetup.Shipped(2).WithBackups(), new("restore-beside-a-stalled-leader", RestoreBesideStalledLeaderAsync)),
        new(Shipped.WithBackups(), new("restoring-node-lost-after-the-decision", LoseRestoringNodeAsync)),
        new(Restarting, new("primary-reboots-with-an-old-disk", RebootWithOldDiskAsync) { DestroysState = true }),
        new(OnlyTtl, new("failover-forced-while-the-lease-is-held", scene => NetworkFaults.CutOffAsync(
            scene with { HoldAsync = () => scene.Cluster.Operator.FailOverAsync(new() { Force = true, AllowDataLoss = true }) },
            [scene.Cluster.Operator.Host]))),
    ];

    private static ClusterSetup UnguardedWithBackups =>
        ClusterSetup.Of(3, Shipped.Config.Synchronous, failover: new() { Mode = FailoverMode.Manual }).WithBackups();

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

    private static Task CommandWithoutLockAsync(Scene scene) => scene.SparingPrimaryAsync(() => scene.Cluster.Operator.RunAsync(
        async (scope, _) =>
        {
            await scope.Peers.Node(scene.Victim.Name).RestartServerAsync(new("stale", $"{scope.Config.Etcd.PrimaryKey}/1", 1), default);
            return true;
        }));

    /// <summary>The winner's disk hangs at its first step after the vote, until the old primary has started again.</summary>
    private static async Task StallWinnerAsync(Scene scene)
    {
        List<Disk> hung = [];
        scene.World.Milestone += HangIfDetached;
        scene.Victim.Server.Kill("by the fault");
        await scene.UntilAsync(() => scene.Cluster.Primary is not null);
        scene.World.Milestone -= HangIfDetached;
        hung.ForEach(disk => disk.Continue());

        void HangIfDetached(Host host)
        {
            if (scene.Others.FirstOrDefault(n => n.Host == host)?.Server is { Files.Configuration.Upstream: null, Disk: var disk })
            {
                disk.Hang();
                hung.Add(disk);
            }
        }
    }

    /// <summary>Nothing stops the old primary or repoints the other standby, so only the votes keep the two from committing.</summary>
    private static Task StallVoterAsync(Scene scene) => scene.WhileAsync("agent-and-watchdog-stalled", async () =>
    {
        var elected = new TaskCompletionSource<string>();
        scene.Cluster.Etcd.Changed += _ =>
        {
            if (scene.Cluster.Records.Leader is { } leader && leader != scene.Victim.Name)
            {
                elected.TrySetResult(leader);
            }
        };
        scene.World.Outside.Post(Seconds(30), () => elected.TrySetException(new TimeoutException("no standby was elected")));
        var winner = await elected.Task;
        await (scene with { Victim = scene.Others.First(n => n.Name != winner) })
            .WhileAsync("agent-frozen", async () => await scene.WaitAsync(Seconds(3), Seconds(4)));
    });

    private static async Task LoseRestoringNodeAsync(Scene scene)
    {
        var restore = scene.Cluster.Operator.RestoreAsync(scene.Cluster.Ledger.Latest!.Start);
        await scene.UntilAsync(() => scene.Cluster.Etcd.Get(StoreKeys.Restore) is not null);
        await HostFaults.WhileOffAsync(scene.Victim, scene.HoldAsync);
        await restore;
    }

    /// <summary>The primary commits alone, so no standby replaces it, and it continues to acknowledge commits.</summary>
    private static async Task RestoreBesideStalledLeaderAsync(Scene scene)
    {
        var (target, standby, stall) = (scene.Cluster.Ledger.Latest!.Start, scene.Others.Single(), Task.CompletedTask);
        scene.Cluster.Repository.Archive(scene.Victim.Server.Files.Wal);
        await HostFaults.WhileOffAsync(standby, async () =>
        {
            await scene.WaitAsync(Seconds(25), Seconds(26));
            stall = scene.WhileAsync("agent-and-watchdog-stalled", async () => await scene.WaitAsync(Seconds(60), Seconds(61)));
        });
        await scene.WaitAsync(Seconds(20), Seconds(21));
        if (await scene.Cluster.Operator.RestoreAsync(target) != OperationOutcome.Succeeded)
        {
            scene.World.Fail("the restore did not complete after the old primary had stopped");
        }

        await stall;
    }

    private static async Task DuringRestoreAsync(Scene scene, Func<Scene, Task> fault)
    {
        scene.Cluster.Repository.Archive(scene.Victim.Server.Files.Wal);
        var restore = scene.Cluster.Operator.RestoreAsync(scene.Cluster.Ledger.Latest!.Start, "pg2");
        await scene.UntilAsync(() => scene.Cluster["pg2"].Server.Disk.RestoredCopy is not null);
        await fault(scene with { HoldAsync = async () => await scene.WaitAsync(Seconds(40), Seconds(50)) });
        await restore;
    }

    private static Task IsolateAsync(Scene scene) => scene.WhileAsync("isolated", scene.HoldAsync);

    /// <summary>A round trip takes 70% of the health check's timeout, so only probes with a shorter timeout fail.</summary>
    private static async Task RespondLateAsync(Scene scene)
    {
        scene.Victim.Host.ExtraLatency = UnguardedWithBackups.Config.Failover.HealthCheckTimeout * 0.35;
        await scene.WhileAsync("cut-from-etcd", scene.HoldAsync);
        scene.Victim.Host.ExtraLatency = default;
    }

    /// <summary>The latency makes it likely that an outage begins between two requests of a leader that is acquiring a new lease.</summary>
    private static async Task InterruptSlowEtcdAsync(Scene scene)
    {
        var etcd = scene.Cluster.Etcd;
        etcd.Host.ExtraLatency = Ms(100);
        for (var outages = 0; outages < 12; outages++)
        {
            etcd.Process.Freeze();
            await scene.WaitAsync(Seconds(11), Seconds(15));
            etcd.Process.Thaw();
            await scene.WaitAsync(Ms(200), Seconds(3));
        }

        etcd.Host.ExtraLatency = default;
    }
}
