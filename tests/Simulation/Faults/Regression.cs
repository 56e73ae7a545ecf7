using PgCluster.Tests.Simulation.Cluster;
using PgCluster.Tests.Simulation.Oracles;
using PgCluster.Tests.Simulation.Postgres;
using PgCluster.Tests.Simulation.Sites;
using PgCluster.Tests.Simulation.VirtualAddress;

namespace PgCluster.Tests.Simulation.Faults;

/// <summary>
/// A scripted scenario: a fixed setup and fault, often written out from a seed that failed. The seed itself does something else as soon as
/// the agent or the simulator changes. The first primary is pg1.
/// </summary>
internal sealed record Regression(ClusterSetup Setup, Fault Fault)
{
    private static readonly SynchronousConfig Availability = new() { Mode = SynchronousMode.Availability };
    private static readonly ClusterSetup Pair = ClusterSetup.Of(2, new(), "ANY 1 ({0})");
    private static readonly ClusterSetup Three = ClusterSetup.Of(3, Availability);

    public static IReadOnlyList<Regression> All { get; } =
    [
        new(ClusterSetup.Of(2, Availability), new("two-promotions-at-one-position", OperatorActions.LoseNewPrimaryAsync)),
        new(Pair, new("only-candidate-crashes-before-its-promotion", CrashBeforePromotionAsync)),
        new(
            ClusterSetup.Of(3, Availability, failover: new() { Mode = FailoverMode.Manual }),
            new("target-crashes-before-its-promotion", CrashTargetAsync)),
        new(
            ClusterSetup.Of(3, new(), "ANY 1 ({0})", new() { Mode = FailoverMode.Manual }),
            new("forced-failover-without-the-pooler-of-a-lost-host", FaultSequences.ForceAwayFromLostAsync)),
        new(Three, new("disk-of-the-target-goes-back-before-its-promotion", RestoreTargetAsync) { DestroysState = true }),
        new(
            ClusterSetup.Of(3, new() { Mode = SynchronousMode.Performance }),
            new("disk-of-the-target-goes-back-to-its-time-as-the-primary", RestoreFormerPrimaryAsync) { DestroysState = true }),
        new(Three, new("old-primary-started-during-an-operation", StartDuringOperationAsync)),
        new(Three, new("agent-restarted-during-a-shutdown", RestartDuringShutdownAsync)),
        new(Three, new("agent-restarted-before-a-hung-server-stops", RestartDuringHangAsync)),
        new(Three, new("standby-killed-while-it-restarts-for-a-vote", KillVoterAsync)),
        new(Three, new("disk-hangs-while-the-list-changes", HangDuringListChangeAsync)),
        new(ClusterSetup.Of(2, Availability), new("disk-hangs-on-a-primary-that-cannot-probe-its-standby", HangWhileBlindAsync)),
        new(Three, new("crash-after-an-abandoned-failover", CrashAfterAbandonedAsync)),
        new(Three, new("standby-with-half-a-rewind", InterruptRewindAsync)),
        new(Three, new("server-started-during-its-rewind", StartDuringRewindAsync)),
        new(Three, new("first-base-backup-does-not-start", FailFirstStartAsync)),
        new(Pair, new("standby-has-a-copy-of-the-list-of-its-primary", PromoteCopyAsync)),
        new(Pair, new("no-standby-is-left", LoseLastStandbyAsync) { DestroysState = true }),
        new(Three, new("standby-has-other-wal-on-the-same-timeline", DivergeAsync) { DestroysState = true }),
        new(Three, new("snapshot-of-etcd-in-maintenance-mode", RestoreMaintenanceAsync) { DestroysState = true }),
        new(Three, new("frozen-leader-misses-a-failover-and-a-restore-of-etcd", RestoreWhileFrozenAsync)),
        new(
            ClusterSetup.Of(3, new() { Mode = SynchronousMode.Protection, Method = SynchronousMethod.First }),
            new("standby-that-missed-the-election-is-ahead", MissElectionAsync)),
        new(ClusterSetup.Of(2, Availability), new("only-witness-of-a-failover-is-frozen-for-a-while", RestoreWhileBothFrozenAsync)),
        new(Three, new("stale-primary-after-a-restore-of-etcd", RestoreBeforeFailoverAsync)),
        new(
            ClusterSetup.Of(
                3, Availability with { Method = SynchronousMethod.First }, failover: new() { PrimaryCrash = CrashPolicy.Failover }),
            new("stale-list-after-a-restore-of-etcd", RestoreBeforeListChangeAsync)),
        new(Three, new("etcd-stops-during-a-handoff", LoseEtcdDuringHandoffAsync)),
        new(Three, new("primary-restarted-by-a-late-rollback", RollBackLateAsync)),
        new(Three, new("automatic-failover-turned-off-by-a-reload", ReloadIntoManualModeAsync)),
        .. DowntimeScenarios.All,
        .. RestartScenarios.All,
        .. ScheduleScenarios.All,
        .. SilenceScenarios.All,
        .. SafetyScenarios.All,
        .. AddressScenarios.All,
        .. PrimaryAddressScenarios.All,
        .. SiteScenarios.All,
        .. SilentSiteScenarios.All,
        .. BoundaryScenarios.All,
        .. AdmissionScenarios.All,
        .. MajorUpgrades.Scenarios,
        .. ManualInterventions.Scenarios,
    ];

    /// <summary>True to hold the fault to the limits of a drill.</summary>
    public bool IsDrill { get; init; }

    public string Victim { get; init; } = "pg1";

    /// <summary>
    /// Without etcd, the old agent stops the server after it has passed on its state. The new agent must not conclude that an operator
    /// stopped the server.
    /// </summary>
    private static async Task LoseEtcdDuringHandoffAsync(Scene scene)
    {
        await scene.Victim.ReloadAgentAsync();
        await scene.WhileAsync("etcd-without-quorum", scene.HoldAsync);
    }

    /// <summary>The observers report the primary as unhealthy while the failover has it stopped, and for a moment afterwards.</summary>
    private static async Task RollBackLateAsync(Scene scene)
    {
        var failover = scene.Cluster.Operator.FailOverAsync(new() { Target = "pg2" });
        await scene.UntilAsync(() => scene.Cluster.Primary is null);
        await (scene with { Victim = scene.Cluster["pg2"] })
            .WhileAsync("replay-paused", () => scene.UntilAsync(() => scene.Cluster.Primary is not null));
        await scene.SparingPrimaryAsync(() => failover);
    }

    /// <summary>The old process can arm the watchdog once more after its successor has disarmed it.</summary>
    private static Task ReloadIntoManualModeAsync(Scene scene) => scene.SparingPrimaryAsync(async () =>
    {
        await scene.WaitAsync(Seconds(1), Seconds(3));
        scene.Victim.Configs.Add(scene.Victim.Config with { Failover = new() { Mode = FailoverMode.Manual } });
        await scene.Victim.ReloadAgentAsync();
        await scene.WaitAsync(Seconds(3), Seconds(4));
    });

    private static async Task CrashBeforePromotionAsync(Scene scene)
    {
        var winner = scene.Cluster["pg2"].Server;
        scene.Victim.Server.Kill("by the fault");
        await scene.UntilAsync(() => scene.Cluster.LastLeader?.Node == winner.Name);
        winner.RecoveryTime = Seconds(20);
        winner.Kill("by the fault");
    }

    private static async Task CrashTargetAsync(Scene scene)
    {
        var failover = scene.Cluster.Operator.FailOverAsync(new() { Target = "pg2" });
        await scene.UntilAsync(() => scene.Cluster.LastLeader?.Node == "pg2");
        scene.Cluster["pg2"].Server.Kill("by the fault");
        await failover;
    }

    /// <summary>The target of a planned failover has acquired the lease, and reboots with a disk that is a few seconds old.</summary>
    private static async Task RestoreTargetAsync(Scene scene)
    {
        var target = scene.Cluster["pg2"];
        var old = target.Server.Files with { };
        await scene.WaitAsync(Seconds(3), Seconds(5));
        var failover = scene.Cluster.Operator.FailOverAsync(new() { Target = target.Name });
        await scene.UntilAsync(() => scene.Cluster.LastLeader?.Node == target.Name);
        await WhileOffAsync(scene, target.Name, server => server.Disk.Files = old);
        await failover;
    }

    private static async Task RestoreFormerPrimaryAsync(Scene scene)
    {
        var target = scene.Victim;
        var old = target.Server.Files with { };
        scene.RequireSuccess("a planned failover", await scene.Cluster.Operator.FailOverAsync(new() { Target = "pg2" }));
        await scene.WaitAsync(Seconds(15), Seconds(20));
        var failover = scene.Cluster.Operator.FailOverAsync(new() { Target = target.Name });
        await scene.UntilAsync(() => scene.Cluster.LastLeader?.Node == target.Name);
        await WhileOffAsync(scene, target.Name, server => server.Disk.Files = old);
        await failover;
    }

    private static async Task StartDuringOperationAsync(Scene scene)
    {
        var failover = scene.Cluster.Operator.FailOverAsync(new() { Target = "pg2" });
        await scene.UntilAsync(() => scene.Cluster.LastLeader?.Node == "pg2");
        scene.Cluster.Operator.KillClients();
        await failover;
        await scene.UntilAsync(() => scene.Victim.Server.Postmaster is null);
        scene.Victim.Server.Spawn();
    }

    /// <summary>
    /// The primary loses its lease while an abandoned failover has it stopped. When it runs again and crashes, its agent must still
    /// recognize the crash.
    /// </summary>
    private static async Task CrashAfterAbandonedAsync(Scene scene)
    {
        var (cluster, server) = (scene.Cluster, scene.Victim.Server);
        await scene.WaitAsync(Seconds(10), Seconds(12));
        var failover = cluster.Operator.FailOverAsync(new());
        await scene.UntilAsync(() => server.Postmaster?.Phase != Phase.Primary);
        cluster.Operator.KillClients();
        await failover;
        await HostFaults.WhileOffAsync(cluster["pg3"], async () =>
        {
            cluster.Etcd.Process.Freeze();
            await scene.WaitAsync(Seconds(12), Seconds(15));
            cluster.Etcd.Process.Thaw();
            await scene.HoldAsync();
        });
        await scene.HoldAsync();
        server.RecoveryTime = Seconds(60);
        server.Postmaster!.CrashBackend();
        if (!await scene.World.UntilAsync(() => cluster.Primary is { } next && next != scene.Victim, Seconds(7)))
        {
            scene.World.Fail("a primary that has crashed has not been replaced");
        }
    }

    /// <summary>pg2 ignores reloads, so its agent restarts it to detach it for the vote. The new postmaster is killed.</summary>
    private static async Task KillVoterAsync(Scene scene)
    {
        var voter = scene.Cluster["pg2"].Server;
        var first = voter.Postmaster;
        voter.HasConfigurationError = true;
        scene.Victim.Server.Kill("by the fault");
        await scene.UntilAsync(() => voter.Postmaster is { } current && current != first);
        voter.Kill("by the fault");
        voter.HasConfigurationError = false;
    }

    /// <summary>The leader takes a returning standby back into its list, and cannot write that.</summary>
    private static async Task HangDuringListChangeAsync(Scene scene)
    {
        var (cluster, primary) = (scene.Cluster, scene.Victim.Server);
        await HostFaults.WhileOffAsync(cluster["pg3"], scene.HoldAsync);
        await scene.UntilAsync(
            () => primary.Postmaster!.Configuration.SynchronousStandbyNames.StartsWith("ANY 2", StringComparison.Ordinal));
        await scene.WaitAsync(Seconds(2), Seconds(2.5));
        primary.Disk.Hang();
        if (!await scene.World.UntilAsync(() => cluster.Primary is { } next && next != scene.Victim, Seconds(30)))
        {
            scene.World.Fail("a primary whose disk hangs has not been replaced");
        }

        primary.Disk.Continue();
    }

    /// <summary>The primary is one of the two observers, and reports its standby as unhealthy.</summary>
    private static async Task HangWhileBlindAsync(Scene scene)
    {
        var standby = scene.Others.Single();
        scene.World.Network.Block(scene.Victim.Host, standby.Host);
        scene.Victim.Server.Disk.Hang();
        if (!await scene.World.UntilAsync(() => scene.Cluster.Primary == standby, Seconds(60)))
        {
            scene.World.Fail("a primary whose disk hangs has not been replaced");
        }

        scene.Victim.Server.Disk.Continue();
        scene.World.Network.Unblock(scene.Victim.Host, standby.Host);
    }

    private static Task RestartDuringShutdownAsync(Scene scene) =>
        StopAndRestartAgentAsync(scene, scene.Victim.Server.Disk.Hang, scene.Victim.Server.Disk.Continue);

    private static Task RestartDuringHangAsync(Scene scene) =>
        StopAndRestartAgentAsync(scene, scene.Victim.Server.Postmaster!.Process.Freeze, scene.Victim.Server.Postmaster.Process.Thaw);

    private static async Task StopAndRestartAgentAsync(Scene scene, Action delay, Action proceed)
    {
        delay();
        scene.Victim.Server.Postmaster!.Shutdown();
        scene.Victim.Agent!.Process.Kill();
        scene.Victim.StartAgent();
        await scene.WaitAsync(Seconds(6), Seconds(8));
        proceed();
    }

    private static Task InterruptRewindAsync(Scene scene) => WhileOffAsync(scene, "pg2", server => server.Files.IsHalfRewound = true);

    private static Task StartDuringRewindAsync(Scene scene) =>
        WhileOffAsync(scene, "pg2", server => (server.Files.IsHalfRewound, server.Files.WasStartedDuringRewind) = (true, true));

    private static Task DivergeAsync(Scene scene) => WhileOffAsync(scene, "pg2", server => server.Files.Wal = server.Files.Wal.AddCommit());

    private static async Task FailFirstStartAsync(Scene scene)
    {
        await WhileOffAsync(scene, "pg1", server => (server.Disk.Files, server.HasConfigurationError) = (null, true));
        await scene.HoldAsync();
        scene.Victim.Server.HasConfigurationError = false;
    }

    /// <summary>The standby has the primary's list, which names only the standby itself, when the primary crashes.</summary>
    private static async Task PromoteCopyAsync(Scene scene)
    {
        var list = scene.Victim.Server.Files.Configuration.SynchronousStandbyNames;
        await WhileOffAsync(scene, "pg2", server => server.Files.Configuration = new(list, "pg1"));
        await scene.HoldAsync();
        scene.Victim.Server.Kill("by the fault");
    }

    private static async Task LoseLastStandbyAsync(Scene scene)
    {
        scene.Victim.Server.Kill("by the fault");
        await scene.UntilAsync(() => scene.Cluster.Primary is not null);
        await WhileOffAsync(scene, "pg2", server => server.Disk.Files = null);
    }

    private static async Task RestoreMaintenanceAsync(Scene scene)
    {
        await scene.Cluster.Operator.SuspendAsync();
        var restore = scene.Cluster.Etcd.TakeSnapshot();
        await scene.Cluster.Operator.ResumeAsync();
        await RestoreAsync(scene, restore);
        await scene.HoldAsync();
        scene.Victim.Server.Kill("by the fault");
    }

    /// <summary>The revision of the snapshot is newer than any that pg1 has seen, so only the other agents know of the failover.</summary>
    private static Task RestoreWhileFrozenAsync(Scene scene) => RestoreUnnoticedAsync(scene, []);

    private static Task RestoreWhileBothFrozenAsync(Scene scene) => RestoreUnnoticedAsync(scene, [scene.Cluster["pg2"].Agent!.Process]);

    /// <summary>
    /// The agent of the primary is frozen through a failover and a restore of etcd. When it continues, only it reaches etcd, and <paramref
    /// name="frozenAgents"/> do not answer for a while.
    /// </summary>
    private static async Task RestoreUnnoticedAsync(Scene scene, List<SimulatedProcess> frozenAgents)
    {
        var (cluster, agent) = (scene.Cluster, scene.Victim.Agent!.Process);
        agent.Freeze();
        await scene.WaitAsync(Seconds(4), Seconds(5));
        var restore = cluster.Etcd.TakeSnapshot();
        await scene.UntilAsync(() => cluster.Primary is { } primary && primary != scene.Victim);
        await scene.WaitAsync(Seconds(2), Seconds(3));
        foreach (var other in scene.Others)
        {
            scene.World.Network.Cut(other.Host, cluster.Etcd.Host);
        }

        await RestoreAsync(scene, restore);
        await scene.WaitAsync(Seconds(5), Seconds(6));
        frozenAgents.ForEach(agent => agent.Freeze());
        agent.Thaw();
        await scene.WaitAsync(Seconds(20), Seconds(25));
        if (scene.Victim.Server.AcceptsWrites)
        {
            scene.World.Fail("the old primary has started without waiting for a standby");
        }

        frozenAgents.ForEach(agent => agent.Thaw());
        await scene.WaitAsync(Seconds(10), Seconds(15));
        foreach (var other in scene.Others)
        {
            scene.World.Network.Heal(other.Host, cluster.Etcd.Host);
        }
    }

    /// <summary>Only pg3 receives the last WAL, and its agent votes too late.</summary>
    private static async Task MissElectionAsync(Scene scene)
    {
        var (cluster, late) = (scene.Cluster, scene.Cluster["pg3"]);
        scene.World.Network.Cut(scene.Victim.Host, cluster["pg2"].Host);
        await scene.UntilAsync(() => late.Server.Files.Wal.End.Value > cluster["pg2"].Server.Files.Wal.End.Value + 0x100);
        late.Agent!.Process.Freeze();
        await HostFaults.WhileOffAsync(scene.Victim, async () =>
        {
            scene.World.Network.Heal(scene.Victim.Host, cluster["pg2"].Host);
            await scene.UntilAsync(() => cluster.Primary is not null);
            late.Agent.Process.Thaw();
            var since = scene.World.Now;
            if (!await scene.World.UntilAsync(() => cluster.Poolers.Any(p => p.LastServed > since), Seconds(8)))
            {
                scene.World.Fail("commits still wait for the standby that is ahead of the new primary");
            }
        });
    }

    /// <summary>etcd forgets a failover, and only the old primary is left to notice.</summary>
    public static Task RestoreBeforeFailoverAsync(Scene scene)
    {
        var restore = scene.Cluster.Etcd.TakeSnapshot();
        return NetworkFaults.WhileCutAsync(scene, scene.Victim, scene.Others, async () =>
        {
            scene.Victim.Server.Kill("by the fault");
            await scene.WaitAsync(Seconds(10), Seconds(15));
            var off = Task.WhenAll(
                scene.Others.Select(node => HostFaults.WhileOffAsync(node, async () => await scene.World.Outside.After(Seconds(90)))));
            await RestoreAsync(scene, restore);
            await off;
        });
    }

    /// <summary>etcd forgets that commits have stopped waiting for pg2, which alone is left to vote.</summary>
    private static Task RestoreBeforeListChangeAsync(Scene scene)
    {
        var restore = scene.Cluster.Etcd.TakeSnapshot();
        return NetworkFaults.WhileCutAsync(scene, scene.Victim, [scene.Cluster["pg2"]], async () =>
        {
            await scene.WaitAsync(Seconds(20), Seconds(25));
            await HostFaults.WhileOffAsync(scene.Cluster["pg3"], async () =>
            {
                await RestoreAsync(scene, restore);
                await scene.HoldAsync();
                await HostFaults.WhileOffAsync(scene.Victim, async () =>
                {
                    await scene.WaitAsync(Seconds(12), Seconds(15));
                    await scene.Cluster.Operator.FailOverAsync(new() { Force = true, Target = "pg2" });
                });
            });
        });
    }

    /// <summary>Stops etcd for longer than a leader lease, and then restores the snapshot.</summary>
    public static async Task RestoreAsync(Scene scene, Action restore)
    {
        scene.Cluster.Etcd.Process.Kill();
        await scene.WaitAsync(Seconds(12), Seconds(15));
        restore();
    }

    private static Task WhileOffAsync(Scene scene, string node, Action<Server> change) =>
        HostFaults.WhileOffAsync(scene.Cluster[node], async () =>
        {
            change(scene.Cluster[node].Server);
            await scene.WaitAsync(Seconds(3), Seconds(5));
        });
}
