using PgCluster.Tests.Simulation.Oracles;

namespace PgCluster.Tests.Simulation.Faults;

/// <summary>Sequences in which the leader's key expires in etcd while its server is running.</summary>
internal static class LeaseSequences
{
    public static IEnumerable<Fault> All =>
    [
        Fault.Sequence("leader-without-etcd-loses-its-standbys", scene => WithoutEtcdAsync(
            scene, () => NetworkFaults.WhileCutAsync(scene, scene.Victim, scene.Others, scene.HoldAsync))),
        Fault.Sequence("agents-restart-after-their-promises", scene => WithoutEtcdAsync(scene, () => RestartOthersAsync(scene))),
        Fault.Sequence("isolated-as-maintenance-ends", IsolateInMaintenanceAsync),
        Fault.Sequence("reload-right-after-etcd-has-stopped", ReloadWithoutEtcdAsync) with
        {
            Applies = setup => setup is { Config.Leader.Failsafe: true, Overrides.IsEmpty: true }, SparesPrimary = _ => true,
        },
    ];

    private static Task WithoutEtcdAsync(Scene scene, Func<Task> later) => scene.WhileAsync("cut-from-etcd", async () =>
    {
        await scene.WaitAsync(Seconds(12), Seconds(17));
        await later();
    });

    private static Task RestartOthersAsync(Scene scene)
    {
        foreach (var node in scene.Others)
        {
            node.Agent!.Process.Kill();
            node.StartAgent();
        }

        return scene.HoldAsync();
    }

    /// <summary>The leader's watchdog is disarmed, and the leader does not learn that it should arm it again.</summary>
    private static async Task IsolateInMaintenanceAsync(Scene scene)
    {
        await scene.Cluster.Operator.SuspendAsync();
        await scene.WaitAsync(Seconds(2), Seconds(3));
        await scene.WhileAsync("isolated", () => Task.WhenAll(scene.Cluster.Operator.ResumeAsync(), scene.HoldAsync()));
    }

    private static async Task ReloadWithoutEtcdAsync(Scene scene)
    {
        Task reload = Task.CompletedTask;
        await scene.WhileAsync("etcd-without-quorum", async () =>
        {
            reload = scene.Victim.ReloadAgentAsync();
            await scene.WaitAsync(Seconds(20), Seconds(25));
            if (!scene.Victim.Server.AcceptsWrites)
            {
                scene.World.Fail($"{Violation.NeedlessStop}: the primary accepts no writes after a reload of its agent without etcd");
            }
        });
        await reload;
    }
}
