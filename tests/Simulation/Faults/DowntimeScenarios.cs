using PgCluster.Tests.Simulation.Cluster;
using PgCluster.Tests.Simulation.Postgres;

namespace PgCluster.Tests.Simulation.Faults;

/// <summary>The short outages that the settings of a new cluster promise. The victim of each scenario is the primary, pg1.</summary>
internal static class DowntimeScenarios
{
    private static readonly TimeSpan Quickly = Seconds(3.5);

    // When a new primary is lost, and how long writes may then stop. At first it has no standby lease.
    private static readonly (TimeSpan From, TimeSpan To, TimeSpan Outage) Unsettled = (Ms(0.1), Ms(500), Seconds(13));
    private static readonly (TimeSpan From, TimeSpan To, TimeSpan Outage) Settled = (Seconds(1.5), Seconds(4), Seconds(4));

    private static readonly ClusterSetup NewCluster = ClusterSetup.Shipped();

    public static IEnumerable<Regression> All =>
    [
        Of("lost-host-is-replaced-quickly", scene => HostFaults.WhileOffAsync(scene.Victim, () => ExpectNewPrimaryAsync(scene))),
        Of("isolated-primary-is-replaced-quickly", scene =>
            NetworkFaults.WhileCutAsync(scene, scene.Victim, scene.Others, () => ExpectNewPrimaryAsync(scene))),
        Of("crash-right-after-the-standbys-agents-have-restarted", CrashAfterRestartsAsync),
        Of("hung-primary-is-replaced-quickly", HangAsync),
        Of("short-hang-keeps-the-primary", scene => scene.SparingPrimaryAsync(
            () => scene.WhileAsync("server-hangs", async () => await scene.WaitAsync(Seconds(3), Seconds(4))))),
        Of("successor-lost-before-the-crashed-primary-rejoins", scene => LoseSuccessorAsync(scene, CrashAndRejoinSlowly, Settled)),
        Of("successor-lost-after-a-planned-failover", scene => LoseSuccessorAsync(scene, FailOver, Settled)),
        Of("successor-lost-during-a-planned-failover", scene => LoseSuccessorAsync(scene, FailOver, Unsettled)),
        Of("stalled-agent-keeps-its-primary", StallAgentAsync),
        Of("one-isolated-standby-revokes-nothing", scene => scene.SparingPrimaryAsync(
            () => NetworkFaults.WhileCutAsync(scene, scene.Victim, [scene.Cluster["pg2"]], scene.HoldAsync))),
        Of("standby-lost-right-after-etcd-has-returned", LoseStandbyAfterEtcdAsync),
        Of("old-primary-returns-with-a-paused-pooler", ReturnAfterFailoverAsync),
        Of("primary-serves-reads-without-etcd", ServeReadsAsync, NewCluster.With(new())),
    ];

    private static Regression Of(string name, Func<Scene, Task> run, ClusterSetup? setup = null) =>
        new(setup ?? NewCluster, new(name, run));

    /// <summary>An agent that has just started behaves as if it had promised not to vote.</summary>
    private static async Task CrashAfterRestartsAsync(Scene scene)
    {
        foreach (var standby in scene.Others)
        {
            standby.Agent!.Process.Kill();
            standby.StartAgent();
        }

        await scene.WaitAsync(Seconds(2), Seconds(3));
        scene.Victim.Server.Kill("by the fault");
        await ExpectNewPrimaryAsync(scene);
    }

    private static async Task ExpectNewPrimaryAsync(Scene scene)
    {
        if (!await scene.World.UntilAsync(() => scene.Others.Any(n => n.Server.AcceptsWrites), Quickly))
        {
            scene.World.Fail($"the primary was not replaced within {Quickly.TotalSeconds} s");
        }

        await scene.HoldAsync();
    }

    private static Task HangAsync(Scene scene) =>
        scene.WhileAsync("server-hangs", () => ExpectCommitAsync(scene, scene.Victim, Seconds(7)));

    private static void FailOver(Scene scene) => _ = scene.Cluster.Operator.FailOverAsync(new());

    private static void CrashAndRejoinSlowly(Scene scene)
    {
        scene.Victim.Server.RecoveryTime = Seconds(2.5);
        scene.Victim.Server.Kill("by the fault");
    }

    private static async Task LoseSuccessorAsync(Scene scene, Action<Scene> replace, (TimeSpan From, TimeSpan To, TimeSpan Outage) loss)
    {
        replace(scene);
        await scene.UntilAsync(() => scene.Others.Any(n => n.Server.AcceptsWrites));
        var successor = scene.Cluster.Primary!;
        await scene.WaitAsync(loss.From, loss.To);
        await HostFaults.WhileOffAsync(successor, () => ExpectCommitAsync(scene, successor, loss.Outage));
    }

    private static async Task ExpectCommitAsync(Scene scene, Node lost, TimeSpan limit)
    {
        var (since, poolers) = (scene.World.Now, scene.Cluster.Nodes.Where(n => n != lost && n.Pooler is not null).ToList());
        await scene.UntilAsync(() => poolers.TrueForAll(n => n.Pooler!.LastServed > since + Ms(500)));
        if (scene.World.Now - since > limit)
        {
            scene.World.Fail($"writes have stopped for {(scene.World.Now - since).TotalSeconds:0.0} s");
        }
    }

    private static Task StallAgentAsync(Scene scene) => scene.SparingPrimaryAsync(async () =>
    {
        scene.Victim.Agent!.Process.Freeze();
        await scene.WaitAsync(Seconds(3), Seconds(4));
        if (scene.Victim.Server.AcceptsWrites)
        {
            scene.World.Fail("the primary accepts writes although its standby lease has expired");
        }

        scene.Victim.Agent.Process.Thaw();
    });

    private static Task LoseStandbyAfterEtcdAsync(Scene scene) => scene.SparingPrimaryAsync(async () =>
    {
        await WithoutEtcdAsync(scene, () => { });
        await scene.WaitAsync(Seconds(3), Seconds(4));
        await HostFaults.WhileOffAsync(scene.Cluster["pg3"], scene.HoldAsync);
    });

    private static async Task ReturnAfterFailoverAsync(Scene scene)
    {
        await NetworkFaults.WhileCutAsync(scene, scene.Victim, scene.Others, async () => await scene.WaitAsync(Seconds(8), Seconds(9)));
        var since = scene.World.Now;
        if (!await scene.World.UntilAsync(() => scene.Victim.Pooler!.LastServed > since, Seconds(10)))
        {
            scene.World.Fail("the pooler of the old primary stays paused");
        }
    }

    private static Task ServeReadsAsync(Scene scene) => WithoutEtcdAsync(scene, () =>
    {
        if (scene.Victim.Server.Postmaster is not { Phase: Phase.Standby })
        {
            scene.World.Fail("the former primary serves no reads");
        }
    });

    private static async Task WithoutEtcdAsync(Scene scene, Action beforeItsReturn)
    {
        scene.Cluster.Etcd.Process.Freeze();
        await scene.HoldAsync();
        beforeItsReturn();
        scene.Cluster.Etcd.ExtendLeases();
        scene.Cluster.Etcd.Process.Thaw();
    }
}
