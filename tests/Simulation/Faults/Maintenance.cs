using PgCluster.Engine.Features.Delegation;
using PgCluster.Tests.Simulation.Cluster;

namespace PgCluster.Tests.Simulation.Faults;

/// <summary>Routine work of a DBA. It may fail among other faults, and must succeed alone.</summary>
internal static class Maintenance
{
    public static IEnumerable<Fault> All =>
    [
        new("cluster-suspended", SuspendClusterAsync) { SparesPrimary = _ => true },
        new("node-suspended", scene => SuspendAsync(scene, new() { Node = scene.Victim.Name })) { SparesPrimary = _ => true },
        new("node-drained", scene => SuspendAsync(scene, new() { Node = scene.Victim.Name, Drain = true, HandsOver = true })),
        new("node-reinitialized", scene => scene.Cluster.Operator.ReinitializeAsync(scene.Victim.Name)) { OnlyAlone = true },
        new("setting-changed", ChangeSettingAsync),
        new("backup-restored", RestoreAsync) { DestroysState = true, Weight = 3, Applies = setup => setup.Config.Backup.IsEnabled },
        new("operation-scheduled", ScheduleAsync),
        new("agent-reloaded", ReloadAsync) { SparesPrimary = _ => true, Weight = 2 },
        new("configuration-edited", EditAsync) { SparesPrimary = _ => true },
        new("agent-stopped", StopAgentAsync),
        new("host-rebooted", RebootAsync) { Outage = Seconds(3) },
    ];

    private static async Task SuspendClusterAsync(Scene scene)
    {
        await scene.Cluster.Operator.SuspendAsync();
        await scene.HoldAsync();
        await scene.Cluster.Operator.ResumeAsync();
    }

    private static async Task SuspendAsync(Scene scene, NodeSuspensionRequest request)
    {
        var outcome = await scene.Cluster.Operator.SuspendAsync(request);
        if (scene.Cluster.Setup is { CanSpareNode: true, ManualList: "" })
        {
            scene.ExpectSuccess("the suspension of a node", outcome);
        }

        await scene.HoldAsync();
        await scene.Cluster.Operator.ResumeAsync(request.Node);
    }

    private static async Task ChangeSettingAsync(Scene scene)
    {
        var (needsRestart, value) = (scene.Dice.Chance(0.5), $"{scene.Dice.Between(200, 1_000_000)}MB");
        var outcome = await scene.Cluster.Operator.SetAsync(needsRestart ? "shared_buffers" : "work_mem", value);
        scene.ExpectSuccess("a change of settings", outcome);
        if (scene.IsAlone && scene.Cluster.Nodes.Select(n => n.Server.Postmaster)
            .Any(server => (needsRestart ? server?.SharedBuffers : server?.Configuration.Managed.WorkMem) != value))
        {
            scene.World.Fail("a change of settings has succeeded, but is not in force on every node");
        }
    }

    private static async Task RestoreAsync(Scene scene)
    {
        var latest = scene.Cluster.Ledger.Latest!;
        var node = scene.Dice.Chance(0.5) ? scene.Cluster.Active.Last(n => !n.Config.Node(n.Name).NoFailover).Name : null;
        scene.Cluster.Repository.Archive(latest);
        scene.ExpectSuccess("a restore", await scene.Cluster.Operator.RestoreAsync(latest.Previous!.Start, node));
        if (scene.IsAlone && scene.Cluster.Nodes.Any(n => n.Server.Files.Wal.Contains(latest)))
        {
            scene.World.Fail("a restore has succeeded, but a node still has a commit after its target");
        }
    }

    private static async Task ScheduleAsync(Scene scene)
    {
        var cluster = scene.Cluster;
        var id = $"scheduled-{scene.World.Now.Ticks}";
        var oldPostmaster = cluster.Primary?.Server.Postmaster;
        var isFailover = !cluster.Setup.ListOnPrimaryOnly && scene.Dice.Chance(0.6);

        // A site with one node has no other target.
        var changesSite = isFailover && cluster.Config.HasSites && (cluster.Active.Count == 1 || scene.Dice.Chance(0.5));
        var operation = new ScheduledOperation
        {
            Cluster = cluster.Config.Name,
            Id = id,
            Kind = isFailover ? OperationKinds.Failover : OperationKinds.Restart,
            At = scene.World.Outside.Clock.GetUtcNow() + scene.Dice.Between(Seconds(1), Seconds(8)),
            From = isFailover ? cluster.LastLeader!.Node : null,
            Site = changesSite ? cluster.Remote.FirstOrDefault()?.Site : null,
        };
        cluster.Exclusions.OnRequested(id, new() { Site = operation.Site });
        await cluster.Operator.RunAsync(
            async (scope, _) => (await scope.Store.CommitAsync([], [Schedule.Put(operation)], default)).Revision);
        var hasEnded = await scene.World.UntilAsync(() => cluster.Etcd.Get(StoreKeys.Scheduled + id) is null, Seconds(60));
        var isAtWrongSite = operation.Site is { } site && cluster.Active[0].Site != site;

        // Both a failover and a restart end the primary's postmaster.
        if (scene.IsAlone && (!hasEnded || oldPostmaster!.Process.IsAlive || isAtWrongSite))
        {
            scene.World.Fail($"a scheduled {operation.Kind} has not run");
        }
    }

    private static async Task ReloadAsync(Scene scene)
    {
        if (!await scene.Victim.ReloadAgentAsync() && scene.IsAlone)
        {
            scene.World.Fail("the reload of an agent without faults has failed");
        }
    }

    /// <summary>One node has another policy for a while, as during a change that is applied host by host.</summary>
    private static async Task EditAsync(Scene scene)
    {
        var node = scene.Victim;
        node.Configs.Add(ClusterSetup.Edit(node.Config, scene.Dice));
        scene.World.Trace?.Write(node.Name, ClusterSetup.DescribePolicy(node.Config));
        await ReloadAsync(scene);
        await scene.HoldAsync();
        node.Configs.Add(node.Configs[0]);
        while (node.Agent is { } agent && agent.Config != node.Config)
        {
            await ReloadAsync(scene);
            await scene.WaitAsync(Seconds(1), Seconds(2));
        }
    }

    private static async Task StopAgentAsync(Scene scene)
    {
        await scene.Victim.StopAgentAsync(hostShutsDown: false);
        await scene.HoldAsync();
        scene.Victim.StartAgent();
    }

    private static async Task RebootAsync(Scene scene)
    {
        await scene.Victim.StopAgentAsync(hostShutsDown: true);
        await HostFaults.WhileOffAsync(scene.Victim, scene.HoldAsync);
    }
}
