using PgCluster.Tests.Simulation.Cluster;
using PgCluster.Tests.Simulation.Oracles;

namespace PgCluster.Tests.Simulation.Faults;

/// <summary>Scenarios for an agent that restarts with a deadline or a promotion of its predecessor.</summary>
internal static class RestartScenarios
{
    private static readonly ClusterSetup Shipped = ClusterSetup.Shipped();
    private static readonly ClusterSetup WithoutStandbyLease = Shipped.With(Shipped.Config.Leader with { StandbyLease = TimeSpan.Zero });

    public static IEnumerable<Regression> All =>
    [
        new(Shipped, new("reverted-promotion-beside-a-restarting-agent", RevertBesideRestartAsync) { DestroysState = true }),
        new(Shipped, new("reverted-winner-elects-itself-again", ReelectAsync) { DestroysState = true }),
        new(ClusterSetup.Shipped(5), new("agent-restarts-during-a-slow-promotion", RestartDuringPromotionAsync)),
        new(WithoutStandbyLease, new("etcd-lost-while-an-abandoned-term-is-resumed", LoseEtcdDuringResumptionAsync)),
        new(Shipped, new("replaced-primary-restarts-its-agent-while-etcd-is-full", RestartWhileFullAsync)),
        new(Shipped, new("frozen-agent-is-reloaded-beside-a-dead-watchdog", ReloadFrozenAgentAsync)),
        new(Shipped.WithoutPoolers(), new("agent-restarts-before-a-forced-failover-is-confirmed", RestartBeforeConfirmationAsync)),
        new(
            ClusterSetup.Shipped(5).WithoutPoolers(),
            new("agent-freezes-before-a-forced-failover-is-confirmed", FreezeBeforeConfirmationAsync)),
    ];

    /// <summary>No agent is promised when the plan is created. The new agent of the target assumes a promise.</summary>
    private static Task RestartBeforeConfirmationAsync(Scene scene) => ForceToPg2Async(scene, beforeConfirmation: () =>
    {
        scene.Cluster["pg2"].Agent!.Process.Kill();
        scene.Cluster["pg2"].StartAgent();
    });

    /// <summary>The plan has seen the agent of pg5, which the failover does not need.</summary>
    private static async Task FreezeBeforeConfirmationAsync(Scene scene)
    {
        var bystander = scene.Cluster["pg5"].Agent!.Process;
        await ForceToPg2Async(scene, beforeConfirmation: bystander.Freeze);
        bystander.Thaw();
    }

    private static Task ForceToPg2Async(Scene scene, Action beforeConfirmation) => HostFaults.WhileOffAsync(scene.Victim, async () =>
    {
        var dba = scene.Cluster.Operator;
        await dba.SuspendAsync();
        await scene.WaitAsync(Seconds(30), Seconds(31));
        dba.ConfirmationTime = Seconds(1);
        var failover = dba.FailOverAsync(new() { Target = "pg2", Force = true, AllowDataLoss = true });
        await scene.UntilAsync(() => dba.IsReadingPlan);
        beforeConfirmation();
        var outcome = await failover;
        if (scene.Cluster.LastLeader?.Node != "pg2")
        {
            scene.World.Fail($"a forced failover has ended as {outcome} without a promotion");
        }

        await dba.ResumeAsync();
    });

    /// <summary>The successor clears the watchdog's file, but cannot take over. Nothing enforces the standby lease meanwhile.</summary>
    private static async Task ReloadFrozenAgentAsync(Scene scene)
    {
        var agent = scene.Victim.Agent!.Process;
        scene.Victim.Guard.KillProcess();
        agent.Freeze();
        var reload = scene.Victim.ReloadAgentAsync();
        await scene.WaitAsync(Seconds(6), Seconds(7));
        agent.Thaw();
        await reload;
    }

    /// <summary>The only node with the new timeline is silent for 5 s, far less than failover.follow_timeout.</summary>
    private static Task RevertBesideRestartAsync(Scene scene) => RevertAsync(scene, silencesFollower: true);

    /// <summary>The completion is refused. The follower's agent then restarts, and so refuses its vote for one lease.</summary>
    private static Task ReelectAsync(Scene scene) => RevertAsync(scene, silencesFollower: false);

    private static Task RevertAsync(Scene scene, bool silencesFollower) => HostFaults.WhileOffAsync(scene.Victim, async () =>
    {
        var cluster = scene.Cluster;
        await scene.UntilAsync(() => cluster.LastLeader!.Node != scene.Victim.Name);
        var successor = cluster[cluster.LastLeader!.Node];
        var follower = scene.Others.Single(node => node != successor);
        var elected = successor.Server.Files with { };
        var electedAt = scene.World.Now;
        await scene.UntilAsync(() => cluster.Ledger.LatestAt > electedAt);
        if (silencesFollower)
        {
            follower.Agent!.Process.Kill();
        }

        await HostFaults.WhileOffAsync(successor, async () =>
        {
            cluster.Exclusions.OnWalLost(successor);
            successor.Server.Disk.Files = elected;
            await scene.WaitAsync(Seconds(1), Seconds(2));
        });
        await scene.WaitAsync(Seconds(3), Seconds(3));
        follower.Agent?.Process.Kill();
        follower.StartAgent();
        await scene.WaitAsync(Seconds(40), Seconds(41));
        if (cluster.Exclusions.Applied.Contains(Exclusion.UnrecordedWal))
        {
            scene.World.Fail($"lost commit: {successor.Name} has not waited for {follower.Name}");
        }
    });

    /// <summary>The new agent first sees a standby, which then becomes a primary.</summary>
    private static Task RestartDuringPromotionAsync(Scene scene)
    {
        scene.Others.ToList().ForEach(node => node.Server.PromotionTime = Seconds(3));
        return HostFaults.WhileOffAsync(scene.Victim, async () =>
        {
            await scene.UntilAsync(() => scene.Others.Any(node => node.Server.Postmaster!.IsPromoting));
            var successor = scene.Others.Single(node => node.Server.Postmaster!.IsPromoting);
            scene.Others.ToList().ForEach(node => node.Server.PromotionTime = TimeSpan.Zero);
            await (scene with { Victim = successor }).WhileAsync("isolated", async () =>
            {
                successor.Guard.Stall();
                successor.Agent!.Process.Kill();
                successor.StartAgent();
                await scene.WaitAsync(Seconds(40), Seconds(41));
                successor.Guard.Continue();
            });
        });
    }

    /// <summary>The watchdog has died with the agent. The next agent loses etcd just before it writes the leader key.</summary>
    private static async Task LoseEtcdDuringResumptionAsync(Scene scene)
    {
        var leader = scene.Victim;
        leader.Guard.KillProcess();
        leader.Agent!.Process.Kill();
        await scene.WaitAsync(Seconds(4), Seconds(6));
        var outage = new TaskCompletionSource<Task>();
        leader.Guard.OnArmed = () =>
        {
            leader.Guard.OnArmed = null;
            outage.SetResult(scene.WhileAsync("isolated", async () => await scene.WaitAsync(Seconds(30), Seconds(31))));
        };
        leader.StartAgent();
        await outage.Task.Unwrap();
    }

    /// <summary>etcd answers every read, but no round gets beyond the write of its report.</summary>
    private static async Task RestartWhileFullAsync(Scene scene)
    {
        scene.Victim.Guard.Stall();
        scene.Victim.Agent!.Process.Kill();
        await scene.WaitAsync(Seconds(20), Seconds(21));
        await scene.WhileAsync("etcd-full", async () =>
        {
            scene.Victim.StartAgent();
            await scene.WaitAsync(Seconds(30), Seconds(31));
        });
        scene.Victim.Guard.Continue();
    }
}
