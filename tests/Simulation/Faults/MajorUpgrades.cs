using PgCluster.Engine.Features.MajorUpgrade;
using PgCluster.Tests.Simulation.Cluster;

namespace PgCluster.Tests.Simulation.Faults;

/// <summary>Major upgrades, their rollbacks, and faults at each of their steps. The simulated repository has only one version.</summary>
internal static class MajorUpgrades
{
    private const int New = 18;

    private static readonly string[] Interruptions =
        ["host-lost", "host-frozen", "agent-killed", "agent-restarted", "agent-frozen", "isolated", "power-cut", "etcd-without-quorum"];

    public static IEnumerable<Fault> All =>
        new[] { new("major-upgrade", UpgradeAsync) { Weight = 2 }, Fault.Sequence("major-upgrade-interrupted", InterruptAsync) }
            .Select(fault => fault with { ChangesVersion = true, Applies = setup => !setup.Config.Backup.IsEnabled });

    public static IEnumerable<Regression> Scenarios =>
    [
        new(ClusterSetup.Shipped(), new("major-upgrade-under-writers", scene => UpgradeAsync(scene with { IsAlone = true }))),
        new(ClusterSetup.Shipped(), new("fault-during-a-major-upgrade", InterruptAsync)),
        new(ClusterSetup.Shipped(2), new("new-version-does-not-start", FailFirstStartAsync)),
        new(ClusterSetup.Shipped(), new("node-returns-with-the-old-version", MissUpgradeAsync)),
        new(ClusterSetup.Shipped(), new("rollback-without-the-other-nodes", RollBackAloneAsync)),
        new(ClusterSetup.Shipped(), new("restore-of-etcd-erases-a-major-upgrade", EraseUpgradeAsync)),
    ];

    private static async Task UpgradeAsync(Scene scene)
    {
        var (cluster, errors) = (scene.Cluster, scene.Cluster.Poolers.Sum(pooler => pooler.Errors));
        var to = cluster.Ledger.Latest!.System.Major + 1;
        scene.ExpectSuccess("a major upgrade", await cluster.Operator.UpgradeAsync(to));
        if (scene.IsAlone && (cluster.Poolers.Sum(pooler => pooler.Errors) > errors || VersionOf(cluster.Primary) != to))
        {
            scene.World.Fail("a major upgrade without faults has caused client errors, or has left the old version");
        }

        await scene.HoldAsync();
        scene.ExpectSuccess("the end of a major upgrade", await EndAsync(scene));
    }

    private static Task<OperationOutcome?> EndAsync(Scene scene) =>
        scene.Cluster.Records.Upgrade?.RollbackNode is not null && scene.Dice.Chance(0.5)
            ? scene.Cluster.Operator.RollBackUpgradeAsync()
            : scene.Cluster.Operator.CompleteUpgradeAsync();

    /// <summary>The fault begins within milliseconds of one of the steps of any node.</summary>
    private static async Task InterruptAsync(Scene scene)
    {
        const int MostStepsPerNode = 14;
        var steps = scene.Dice.Between(1, MostStepsPerNode * scene.Cluster.Nodes.Count);
        scene.World.Milestone += Count;
        var work = WorkAsync();
        await scene.UntilAsync(() => steps <= 0 || work.IsCompleted);
        scene.World.Milestone -= Count;
        await scene.WaitAsync(Ms(0.1), Ms(500));
        var isClientKilled = scene.Dice.Chance(0.4);
        if (isClientKilled)
        {
            scene.Cluster.Operator.KillClients();
        }

        var faulty = scene with { IsAlone = false, Victim = scene.Dice.Pick([scene.Victim, .. scene.Cluster.Nodes]) };
        var isKillTheOnlyFault = isClientKilled && scene.Dice.Chance(0.5);
        if (!isKillTheOnlyFault)
        {
            await faulty.WhileAsync(scene.Dice.Pick(Interruptions), scene.HoldAsync);
        }

        await work;

        void Count(Host host) => steps--;

        async Task WorkAsync()
        {
            await scene.Cluster.Operator.UpgradeAsync(VersionOf(scene.Victim) + 1);
            await EndAsync(scene);
        }
    }

    /// <summary>The snapshot is from before the first or the second of two upgrades, and names another leader.</summary>
    private static async Task EraseUpgradeAsync(Scene scene)
    {
        List<Action> snapshots = [];
        foreach (var version in (int[])[New - 1, New])
        {
            await scene.Cluster.Operator.FailOverAsync(new());
            await scene.HoldAsync();
            snapshots.Add(scene.Cluster.Etcd.TakeSnapshot());
            scene.RequireSuccess("a major upgrade", await scene.Cluster.Operator.UpgradeAsync(version));
            await scene.Cluster.Operator.CompleteUpgradeAsync();
            await scene.HoldAsync();
        }

        if (scene.Dice.Chance(0.5))
        {
            await scene.Cluster.Operator.FailOverAsync(new());
        }

        await Regression.RestoreAsync(scene, scene.Dice.Pick(snapshots));
        await scene.HoldAsync();
    }

    private static async Task FailFirstStartAsync(Scene scene)
    {
        scene.Victim.Server.BrokenVersion = New;
        if (await scene.Cluster.Operator.UpgradeAsync(New) != OperationOutcome.RolledBack || scene.Cluster.Primary != scene.Victim
            || scene.Cluster.Records.Upgrade?.Phase != UpgradePhases.RolledBack)
        {
            scene.World.Fail("the primary has not returned to the old version, although the new one could not start");
        }
    }

    /// <summary>The node returns while it is the only one that could be elected.</summary>
    private static async Task MissUpgradeAsync(Scene scene)
    {
        var (cluster, absent) = (scene.Cluster, scene.Cluster.Nodes[2]);
        absent.Host.PowerOff();
        await scene.HoldAsync();
        scene.RequireSuccess("a major upgrade", await cluster.Operator.UpgradeAsync(New));
        await WithoutOthersAsync(scene, absent, () =>
        {
            absent.Boot();
            return scene.HoldAsync();
        });
    }

    private static async Task RollBackAloneAsync(Scene scene)
    {
        await scene.Cluster.Operator.UpgradeAsync(New);
        await WithoutOthersAsync(scene, scene.Cluster[scene.Cluster.Records.Upgrade!.RollbackNode!], async () =>
        {
            await scene.HoldAsync();
            scene.RequireSuccess("a rollback", await scene.Cluster.Operator.RollBackUpgradeAsync());
        });
    }

    /// <summary>Switches off every other node, runs the action, and boots them in reverse order.</summary>
    private static Task WithoutOthersAsync(Scene scene, Node survivor, Func<Task> meanwhile) =>
        scene.Cluster.Nodes.Where(node => node != survivor)
            .Aggregate(meanwhile, (inner, node) => () => HostFaults.WhileOffAsync(node, inner))();

    private static int VersionOf(Node? node) => node?.Server.Files.Wal.System.Major ?? 0;
}
