using PgCluster.Tests.Simulation.Cluster;
using PgCluster.Tests.Simulation.Postgres;

namespace PgCluster.Tests.Simulation.Faults;

/// <summary>The short outages that the settings of a new cluster promise. The victim of each scenario is the primary, pg1.</summary>
internal static class DowntimeScenarios
{
    private static readonly TimeSpan Quickly = Seconds(3.5);

    private static readonly ClusterSetup NewCluster = ClusterSetup.Shipped();

    public static IEnumerable<Regression> All =>
    [
        Of("lost-host-is-replaced-quickly", scene => HostFaults.WhileOffAsync(scene.Victim, () => ExpectNewPrimaryAsync(scene))),
        Of("isolated-primary-is-replaced-quickly", scene =>
            NetworkFaults.WhileCutAsync(scene, scene.Victim, scene.Others, () => ExpectNewPrimaryAsync(scene))),
        Of("crash-right-after-the-standbys-agents-have-restarted", CrashAfterRestartsAsync),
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
