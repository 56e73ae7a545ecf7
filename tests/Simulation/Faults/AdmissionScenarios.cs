using PgCluster.Engine.Features.Maintenance;
using PgCluster.Tests.Simulation.Cluster;
using PgCluster.Tests.Simulation.Oracles;

namespace PgCluster.Tests.Simulation.Faults;

/// <summary>Scenarios for the right to write: forced failovers, the promises of leader.failsafe, and the cluster's policy.</summary>
internal static class AdmissionScenarios
{
    private static readonly ClusterSetup Shipped = ClusterSetup.Shipped();
    private static readonly ClusterSetup Manual =
        ClusterSetup.Of(3, Shipped.Config.Synchronous, failover: new() { Mode = FailoverMode.Manual });

    public static IEnumerable<Regression> All =>
    [
        new(Shipped, new("forced-failover-beside-a-running-primary", scene => ForceAsync(scene, []))),
        new(Manual, new("forced-failover-beside-an-unguarded-primary", scene => ForceAsync(scene, []))),
        new(Manual, new("forced-failover-to-a-standby-that-is-cut-off", scene => ForceAsync(scene, [scene.Cluster["pg2"]]))),
        new(ClusterSetup.Shipped(2), new("forced-failover-to-the-last-leader", RevertNewPrimaryAsync) { DestroysState = true }),
        new(Shipped, new("forced-failover-behind-a-former-primary", RevertThirdPrimaryAsync) { DestroysState = true }),
        new(
            Manual with { Config = Manual.Config with { Nodes = [.. Manual.Config.Nodes.Select(BarThird)] } },
            new("forced-failover-behind-a-no-failover-standby", LoseSuccessorAsync) { DestroysState = true }),
        new(Shipped, new("etcd-restored-with-a-revision-bump", BumpAsync)),
        new(Shipped.With("pg1", Lengthen), Catalogue.Named("cut-from-etcd") with { Name = "leader-with-a-longer-lease" }),
        new(
            Shipped.With(new() { Failsafe = true }).With("pg1", Lengthen),
            new("leader-with-a-longer-lease-loses-its-standbys", LoseStandbysAsync)),
        new(SafetyScenarios.Asynchronous.With(Shipped.Config.Leader), new("loss-during-an-outage-of-etcd", LoseUnrecordedAsync)),
        new(SafetyScenarios.ProtectedPair, new("suspended-primary-lost-in-mode-protection", LoseSuspendedAsync)),
        new(Shipped, new("primary-hangs-without-etcd", HangWithoutEtcdAsync)),
        new(Shipped, new("primary-hangs-while-no-node-has-etcd", HangDuringOutageAsync)),
        new(Shipped, new("etcd-stops-after-a-handoff", LoseEtcdAfterHandoffAsync)),
        new(Shipped.With("pg2", Asynchronous), new("failover-to-a-node-with-another-file", ChangePolicyAsync)),
        new(ClusterSetup.Shipped(2), new("ignored-list-takes-effect-later", IgnoreListAsync)),
        new(ClusterSetup.Shipped(2), new("restore-of-etcd-revives-a-stalled-leader", ReviveLeaderAsync) { DestroysState = true }),
        new(Shipped, new("restore-of-etcd-revives-an-unfenced-primary", ReviveUnfencedAsync) { DestroysState = true }),
        new(Shipped, new("killed-watchdog-is-replaced", ReplaceWatchdogAsync)),
        new(Shipped, Catalogue.Named("watchdog-killed-and-agent-frozen")),
        new(Shipped, new("primary-stopped-and-started", StopAndStartAsync)),
        new(Manual, new("restore-of-etcd-erases-a-promotion", ErasePromotionAsync) { DestroysState = true }),
        new(Shipped, new("standbys-reloaded-without-etcd", ReloadStandbysAsync)),
        new(Shipped, new("standby-lease-turned-off-without-etcd", TurnOffStandbyLeaseAsync)),
        new(Shipped, Catalogue.Named("agents-restarted-without-etcd")) { IsDrill = true },
        new(Shipped.With(new() { Failsafe = true }), new("isolated-leader-restarts-its-agent", RestartIsolatedAsync)),
        new(Shipped, new("isolated-agent-restarts-beside-a-stalled-watchdog", RestartBesideStalledWatchdogAsync)),
        new(Shipped, new("disk-reverts-to-before-a-promotion", RevertPromotionAsync) { DestroysState = true }),
        new(Shipped, new("maintenance-mode-begins-during-an-election", SuspendDuringElectionAsync)),
        new(Shipped, new("disk-lost-in-maintenance-mode", LoseDiskInMaintenanceAsync) { DestroysState = true }),
    ];

    private static ClusterConfig Lengthen(ClusterConfig config) => config with { Leader = config.Leader with { Ttl = Seconds(30) } };

    private static ClusterConfig Asynchronous(ClusterConfig config) =>
        config with { Synchronous = new() { Mode = SynchronousMode.Performance } };

    /// <summary>Forces a failover to pg2, while the primary keeps running but is cut off from etcd and the operator.</summary>
    private static Task ForceAsync(Scene scene, Node[] alsoCutOff)
    {
        return scene.SparingPrimaryAsync(() => NetworkFaults.CutOffAsync(
            scene with { HoldAsync = ForceTwiceAsync },
            [scene.Cluster.Etcd.Host, scene.Cluster.Operator.Host, .. alsoCutOff.Select(n => n.Host)]));

        async Task ForceTwiceAsync()
        {
            await scene.WaitAsync(Seconds(25), Seconds(30));
            await scene.Cluster.Operator.FailOverAsync(new() { Force = true, Target = "pg2" });

            // The second attempt is that of a client that does not check for the old primary. The agents must refuse it.
            await scene.Cluster.Operator.RunAsync(async (scope, _) =>
            {
                await using var held = await scope.Store.AcquireLockAsync(
                    new StoreKeys(scope.Config.Etcd.PrimaryKey).Lock, LockHolder.FromJson(""), Seconds(30), Seconds(1), default);
                var decision = new OperationDecision("unchecked", DecisionState.Running, "pg1", "pg2");
                await scope.Store.PutAsync(StoreKeys.Operation, decision.ToJson(), null, default);
                return (await scope.Peers.Node("pg2").PromoteAsync(new(decision.Id, held.Key, held.CreateRevision), default)).Timeline;
            });
        }
    }

    /// <summary>pg2 replaces the lost primary, and then reboots with a disk from its time as a standby.</summary>
    private static async Task RevertNewPrimaryAsync(Scene scene)
    {
        var next = scene.Cluster["pg2"];
        var old = next.Server.Files with { };
        await scene.WaitAsync(Seconds(3), Seconds(5));
        await HostFaults.WhileOffAsync(scene.Victim, async () =>
        {
            await scene.WaitAsync(Seconds(5), Seconds(6));
            await HostFaults.WhileOffAsync(next, () => Task.FromResult(next.Server.Disk.Files = old));
        });
    }

    /// <summary>Two nodes return as former primaries, and the only standby has an earlier timeline than one of them.</summary>
    private static async Task RevertThirdPrimaryAsync(Scene scene)
    {
        var old = scene.Cluster.Nodes.ToDictionary(node => node, node => node.Server.Files with { });

        // Three primaries are lost in turn, and stay off. The third gets its first disk back, and then all boot in reverse order.
        await LosePrimaryAsync(_ => LosePrimaryAsync(_ => LosePrimaryAsync(last => Task.FromResult(last.Server.Disk.Files = old[last]))));

        async Task LosePrimaryAsync(Func<Node, Task> meanwhile)
        {
            await scene.WaitAsync(Seconds(25), Seconds(26));
            var primary = scene.Cluster.Nodes.Single(node => node.Server.AcceptsWrites);
            await HostFaults.WhileOffAsync(primary, () => meanwhile(primary));
        }
    }

    /// <summary>The next round must start another watchdog, which then fences the server of the frozen agent.</summary>
    private static async Task ReplaceWatchdogAsync(Scene scene)
    {
        scene.Victim.Guard.KillProcess();
        await scene.SparingPrimaryAsync(async () => await scene.WaitAsync(Seconds(2), Seconds(3)));
        if (scene.Victim.Guard.IsKilled)
        {
            scene.World.Fail($"{Violation.UnfencedPrimary}: the agent has not started another watchdog");
        }

        await scene.WhileAsync("agent-frozen", scene.HoldAsync);
    }

    private static NodeConfig BarThird(NodeConfig node) => node with { NoFailover = node.Name == "pg3" };

    /// <summary>
    /// pg2 loses its disk right after a planned failover, when only pg3, which may not be promoted, has followed it to its timeline.
    /// </summary>
    private static async Task LoseSuccessorAsync(Scene scene)
    {
        var failover = scene.Cluster.Operator.FailOverAsync(new() { Target = "pg2" });
        while (!failover.IsCompleted && (scene.Cluster["pg3"].Server.Files.Wal.Timeline == 1 || scene.Victim.Server.Postmaster is null))
        {
            await scene.WaitAsync(Ms(1), Ms(2));
        }

        await (scene with { Victim = scene.Cluster["pg2"] }).WhileAsync("disk-lost", () => failover);
    }

    private static async Task StopAndStartAsync(Scene scene)
    {
        // The operator stops a node. It must stay down through a reload of its agent, a failover and a command to follow.
        await scene.Cluster.Operator.SuspendAsync(new() { Node = scene.Victim.Name, Drain = true, ShutDown = true });
        await scene.Victim.ReloadAgentAsync();
        await scene.Cluster.Operator.FailOverAsync(new());
        await scene.WaitAsync(Seconds(5), Seconds(6));
        await scene.Cluster.Operator.RunAsync(async (scope, _) =>
        {
            await using var held = await scope.Store.AcquireLockAsync(
                new StoreKeys(scope.Config.Etcd.PrimaryKey).Lock, LockHolder.FromJson(""), Seconds(30), Seconds(1), default);
            var primary = scene.Cluster.Nodes.Single(node => node.Server.AcceptsWrites).Name;
            await scope.Peers.Node(scene.Victim.Name)
                .FollowAsync(new("older client", held.Key, held.CreateRevision), new(primary, primary, 5432), default);
            return true;
        });
        ExpectStopped();

        // It must also stay down after a reboot, until the operator starts it.
        await HostFaults.WhileOffAsync(scene.Victim, async () => await scene.WaitAsync(Seconds(1), Seconds(2)));
        await scene.WaitAsync(Seconds(20), Seconds(30));
        ExpectStopped();
        await scene.Cluster.Operator.RunAsync(async (scope, _) =>
        {
            var start = new StartOperation(scope, new([scene.Victim.Name], Seconds(60), "", "dba"));
            await start.PlanAsync(default);
            return (await start.RunAsync(null, default)).Outcome;
        });
        if (scene.Victim.Server.Postmaster is null)
        {
            scene.World.Fail("a server that the operator started is down");
        }

        void ExpectStopped()
        {
            if (scene.Victim.Server.Postmaster is not null)
            {
                scene.World.Fail("a server that the operator stopped is running");
            }
        }
    }

    /// <summary>The old primary must not resolve the failover by starting again beside its successor.</summary>
    private static async Task ErasePromotionAsync(Scene scene)
    {
        var (cluster, next) = (scene.Cluster, scene.Cluster["pg2"]);
        var failover = cluster.Operator.FailOverAsync(new() { Target = next.Name });
        await UntilAsync(() => cluster.Records.Decision is { State: DecisionState.Running });
        var restore = cluster.Etcd.TakeSnapshot();
        await UntilAsync(() => next.Server.AcceptsWrites);
        await NetworkFaults.CutOffAsync(scene with { Victim = next, HoldAsync = RestoreAsync }, [cluster.Etcd.Host]);
        await failover;

        async Task RestoreAsync()
        {
            await Regression.RestoreAsync(scene, restore);
            await scene.WaitAsync(Seconds(40), Seconds(41));
        }

        async Task UntilAsync(Func<bool> condition)
        {
            while (!condition() && !failover.IsCompleted)
            {
                await scene.WaitAsync(Ms(1), Ms(2));
            }
        }
    }

    private static Task BumpAsync(Scene scene)
    {
        scene.Cluster.Etcd.RevisionBump = 1_000_000;
        return Regression.RestoreBeforeFailoverAsync(scene);
    }

    private static Task LoseStandbysAsync(Scene scene) => scene.WhileAsync("cut-from-etcd", async () =>
    {
        await scene.WaitAsync(Seconds(40), Seconds(45));
        await NetworkFaults.WhileCutAsync(scene, scene.Victim, scene.Others, scene.HoldAsync);
    });

    /// <summary>The standbys fall behind while the leader cannot record its position in etcd. Then the leader is lost.</summary>
    private static Task LoseUnrecordedAsync(Scene scene) => scene.WhileAsync("cut-from-etcd", async () =>
    {
        scene.Others.ToList().ForEach(standby => standby.Server.Lag = Seconds(30));
        await scene.WaitAsync(Seconds(22), Seconds(27));
        scene.Others.ToList().ForEach(standby => standby.Server.Lag = TimeSpan.Zero);
        await HostFaults.WhileOffAsync(scene.Victim, scene.HoldAsync);
    });

    private static async Task LoseSuspendedAsync(Scene scene)
    {
        await scene.Cluster.Operator.SuspendAsync(new() { Node = scene.Victim.Name });
        await HostFaults.WhileOffAsync(scene.Victim, scene.HoldAsync);
    }

    private static Task HangWithoutEtcdAsync(Scene scene) => scene.WhileAsync("cut-from-etcd", async () =>
    {
        await scene.WaitAsync(Seconds(3), Seconds(4));
        await scene.WhileAsync("server-hangs", new Progress(scene.Cluster, [scene.Victim]).VerifyAsync);
    });

    /// <summary>No standby can be elected, so stopping the primary would only prolong the outage.</summary>
    private static Task HangDuringOutageAsync(Scene scene) =>
        scene.SparingPrimaryAsync(() => scene.WhileAsync("etcd-without-quorum", async () =>
        {
            await scene.WaitAsync(Seconds(3), Seconds(4));
            await scene.WhileAsync("server-hangs", scene.HoldAsync);
            await scene.WaitAsync(Seconds(10), Seconds(12));
        }));

    private static Task LoseEtcdAfterHandoffAsync(Scene scene) => scene.SparingPrimaryAsync(async () =>
    {
        await scene.Victim.ReloadAgentAsync();
        await scene.WaitAsync(Ms(500), Seconds(1));
        await scene.WhileAsync("etcd-without-quorum", scene.HoldAsync);
    });

    /// <summary>The empty list stays in the file, although the standby has returned before PostgreSQL reads it.</summary>
    private static async Task IgnoreListAsync(Scene scene)
    {
        await scene.WhileAsync("reload-ignored", async () =>
        {
            await HostFaults.WhileOffAsync(scene.Cluster["pg2"], async () => await scene.WaitAsync(Seconds(20), Seconds(21)));
            await scene.WaitAsync(Seconds(20), Seconds(21));
        });
        await scene.WaitAsync(Seconds(5), Seconds(6));
    }

    /// <summary>The successor must not rewind to the old primary, whose term it remembers.</summary>
    private static Task ReviveLeaderAsync(Scene scene)
    {
        var restore = scene.Cluster.Etcd.TakeSnapshot();
        return scene.WhileAsync("agent-and-watchdog-stalled", async () =>
        {
            await scene.WaitAsync(Seconds(15), Seconds(16));
            await Regression.RestoreAsync(scene, restore);
            await scene.WaitAsync(Seconds(10), Seconds(11));
        });
    }

    /// <summary>etcd fails before the second standby learns of the new leader. It must not return to the old one.</summary>
    private static Task ReviveUnfencedAsync(Scene scene)
    {
        var restore = scene.Cluster.Etcd.TakeSnapshot();
        return scene.WhileAsync("agent-and-watchdog-stalled", async () =>
        {
            var isElected = new TaskCompletionSource();
            scene.Cluster.Records.PolicyChanged += () => scene.World.Outside.Post(() => isElected.TrySetResult());
            await isElected.Task;
            await Regression.RestoreAsync(scene, restore);
            await scene.WaitAsync(Seconds(10), Seconds(11));
        });
    }

    /// <summary>The new agent cannot learn from etcd that its server was replaced. Only the watchdog's deadline tells it.</summary>
    private static Task RestartBesideStalledWatchdogAsync(Scene scene) => scene.WhileAsync("isolated", async () =>
    {
        scene.Victim.Guard.Stall();
        scene.Victim.Agent!.Process.Kill();
        await scene.WaitAsync(Seconds(4), Seconds(20));
        scene.Victim.StartAgent();
        await scene.WaitAsync(Seconds(20), Seconds(21));
        scene.Victim.Guard.Continue();
    });

    /// <summary>
    /// The successor has commits on its new timeline, but no position in etcd yet. It reboots within its lease, with the disk with which it
    /// was elected.
    /// </summary>
    private static Task RevertPromotionAsync(Scene scene) => HostFaults.WhileOffAsync(scene.Victim, async () =>
    {
        var cluster = scene.Cluster;
        await scene.UntilAsync(() => cluster.LastLeader!.Node != scene.Victim.Name);
        var successor = cluster[cluster.LastLeader!.Node];
        var elected = successor.Server.Files with { };
        var electedAt = scene.World.Now;
        await scene.UntilAsync(() => cluster.Ledger.LatestAt > electedAt);
        await HostFaults.WhileOffAsync(successor, async () =>
        {
            cluster.Exclusions.OnWalLost(successor);
            successor.Server.Disk.Files = elected;
            await scene.WaitAsync(Seconds(1), Seconds(2));
        });
        await scene.HoldAsync();
    });

    private static Task RestartIsolatedAsync(Scene scene) => scene.WhileAsync("isolated", async () =>
    {
        await scene.WaitAsync(Seconds(4), Seconds(6));
        scene.Victim.Agent!.Process.Kill();
        scene.Victim.StartAgent();
        await scene.HoldAsync();
    });

    private static Task SuspendDuringElectionAsync(Scene scene) => HostFaults.WhileOffAsync(scene.Victim, async () =>
    {
        var cluster = scene.Cluster;
        scene.Others.ToList().ForEach(standby => standby.Server.Slowness = Ms(100));
        await scene.UntilAsync(() => scene.Others.Any(standby => standby.Server.Files.Configuration.Upstream is null));
        await cluster.Operator.SuspendAsync();
        var leader = cluster.LastLeader!.Node;
        await scene.HoldAsync();
        if (cluster.LastLeader.Node != leader)
        {
            scene.World.Fail($"{cluster.LastLeader.Node} was elected in maintenance mode");
        }
    });

    private static Task ReloadStandbysAsync(Scene scene) => scene.WhileAsync("etcd-without-quorum", async () =>
    {
        foreach (var standby in scene.Others)
        {
            await scene.WaitAsync(Seconds(8), Seconds(12));
            await standby.ReloadAgentAsync();
        }

        await scene.HoldAsync();
        if (!scene.Victim.Server.AcceptsWrites)
        {
            scene.World.Fail($"{Violation.NeedlessStop}: the primary accepts no writes after its standbys' agents were reloaded");
        }
    });

    /// <summary>The new agent continues a term that has a standby lease, although its own file turns that lease off.</summary>
    private static async Task TurnOffStandbyLeaseAsync(Scene scene)
    {
        var leader = scene.Victim;
        await scene.WhileAsync("etcd-without-quorum", async () =>
        {
            await scene.WaitAsync(Seconds(4), Seconds(6));
            leader.Configs.Add(leader.Config with { Leader = leader.Config.Leader with { StandbyLease = TimeSpan.Zero } });
            leader.Agent!.Process.Kill();
            leader.StartAgent();
            await scene.WaitAsync(Seconds(12), Seconds(15));
            if (leader.Server is not { AcceptsWrites: true, Postmaster.Process.IsFrozen: false })
            {
                scene.World.Fail($"{Violation.NeedlessStop}: the primary serves no client after its agent was restarted");
            }
        });

        await scene.WaitAsync(Seconds(10), Seconds(12));
        leader.Configs.Add(leader.Configs[0]);
        if (!await leader.ReloadAgentAsync())
        {
            scene.World.Fail("the agent cannot be reloaded");
        }
    }

    /// <summary>An empty disk does not prove that the old server has stopped, so the cluster must call for an operator.</summary>
    private static Task LoseDiskInMaintenanceAsync(Scene scene) => scene.WhileAsync("cluster-suspended", async () =>
    {
        await scene.WaitAsync(Seconds(3), Seconds(4));
        await scene.WhileAsync("disk-lost", scene.HoldAsync);
    });

    private static async Task ChangePolicyAsync(Scene scene)
    {
        await scene.Cluster.Operator.FailOverAsync(new() { Target = "pg2" });

        // Only the file of pg2 is asynchronous. Commits must keep waiting until every file says so.
        await ExpectAsync(commitsWait: true, "a failover");
        await EditAsync("pg1", Asynchronous(Shipped.Config));
        await ExpectAsync(commitsWait: true, "an edit on one standby");
        await EditAsync("pg3", Asynchronous(Shipped.Config));
        await ExpectAsync(commitsWait: false, "an edit on every node");

        // A snapshot records the asynchronous policy. Its restore must not undo the later return to the synchronous one.
        await scene.Cluster.Operator.FailOverAsync(new() { Target = "pg1" });
        var restore = scene.Cluster.Etcd.TakeSnapshot();
        await scene.WaitAsync(Seconds(10), Seconds(11));
        await scene.Cluster.Operator.FailOverAsync(new() { Target = "pg2" });
        await EditAsync("pg2", Shipped.Config);
        await ExpectAsync(commitsWait: true, "an edit on the leader");
        await Regression.RestoreAsync(scene, restore);
        await scene.WaitAsync(Seconds(60), Seconds(61));
        await ExpectAsync(commitsWait: true, "a restore of etcd");

        Task EditAsync(string node, ClusterConfig file)
        {
            scene.Cluster[node].Configs.Add(file);
            return scene.Cluster[node].ReloadAgentAsync();
        }

        async Task ExpectAsync(bool commitsWait, string after)
        {
            await scene.WaitAsync(Seconds(15), Seconds(16));
            if (scene.Cluster.Records.Policy is not { Primary: "pg2" } policy || (policy.Count > 0) != commitsWait)
            {
                scene.World.Fail($"wrong policy after {after}: {scene.Cluster.Records.Policy?.ToJson()}");
            }
        }
    }
}
