using PgCluster.Tests.Simulation.Cluster;
using PgCluster.Tests.Simulation.Faults;

namespace PgCluster.Tests.Simulation.VirtualAddress;

/// <summary>What moves an address that follows the primary, and what must not. The victim is the primary.</summary>
internal static class PrimaryAddressScenarios
{
    /// <summary>Shorter than the agent's regular pass, so the address must move with the failover's own events.</summary>
    private static readonly TimeSpan Delay = Ms(100);

    private static readonly ClusterSetup Plain = ClusterSetup.Shipped().WithoutPoolers().WithPrimaryAddress();
    private static readonly ClusterSetup Pooled = ClusterSetup.Shipped().WithPrimaryAddress();

    public static IEnumerable<Regression> All =>
    [
        Moves("host-lost", mayOverlap: false), Moves("postmaster-killed", mayOverlap: false),
        Moves("isolated", mayOverlap: true), Moves("host-frozen", mayOverlap: true), Moves("agent-killed", mayOverlap: true),
        new(Plain, new("primary-address-moves-in-a-planned-failover", FailOverAsync)),
        new(Pooled, new("primary-address-moves-in-a-drain", DrainAsync)),
        new(Plain, new("primary-address-leaves-before-its-host-shuts-down", ShutDownAsync)),
        Stays("agent-reloaded"), Stays("agent-restarted"), Stays("etcd-without-quorum"), Stays("agents-restarted-without-etcd"),
        Stays("etcd-full"), Stays("cluster-suspended"), Stays("node-suspended"),
        new(Plain, new("primary-address-stays-in-maintenance-mode-without-etcd", LoseEtcdInMaintenanceAsync)),
        new(Pooled, new("primary-address-replaces-that-of-the-poolers", ChangeOptionAsync)),

        // The check of the recovery requires the address on the primary, and on no other node.
        new(Pooled.WithBackups(), Catalogue.Named("backup-restored") with { Name = "primary-address-follows-a-restore" }),
        new(Pooled, Catalogue.Named("major-upgrade") with { Name = "primary-address-follows-a-major-upgrade" }),
        new(ClusterSetup.WithSites().WithPrimaryAddress(), new("primary-address-follows-a-site-move", MoveSiteAsync)),
    ];

    private static Regression Moves(string fault, bool mayOverlap) => new(
        Plain,
        new($"primary-address-moves-if-{fault}", scene => scene.WhileAsync(fault, async () =>
        {
            await ExpectMoveAsync(scene, mayOverlap);
            await scene.HoldAsync();
        })));

    private static Regression Stays(string fault) => new(
        Plain, new($"primary-address-stays-if-{fault}", scene => KeepingAsync(scene, scene.WhileAsync(fault, scene.HoldAsync))));

    /// <summary>Fails if the primary lacks the address at any moment of the fault, or of the next 15 s.</summary>
    private static async Task KeepingAsync(Scene scene, Task fault)
    {
        var address = scene.Cluster.Address;
        await scene.World.UntilAsync(() => fault.IsCompleted || !address.Has(scene.Victim), TimeSpan.FromHours(1));
        var isLost = await scene.World.UntilAsync(() => !address.Has(scene.Victim), Seconds(15));
        Expect(scene, !isLost, "the primary has given up the address");
        await fault;
    }

    private static async Task ExpectMoveAsync(Scene scene, bool mayOverlap)
    {
        var cluster = scene.Cluster;
        await scene.UntilAsync(() => cluster.Nodes.Any(node => node != scene.Victim && node.Server.AcceptsWrites));
        await scene.World.Outside.After(Delay);
        var isOnSuccessor = cluster.Address.Route != scene.Victim && cluster.Address.Route!.Server.AcceptsWrites;
        Expect(scene, isOnSuccessor, "the new primary has not announced the address");
        Expect(scene, cluster.Address.ConnectedTo == cluster.Address.Route, "the client has no new connection");
        Expect(scene, mayOverlap || cluster.Address.Overlaps == 0, "two hosts have had the address");
    }

    private static void Expect(Scene scene, bool condition, string failure)
    {
        if (!condition)
        {
            scene.World.Fail(failure);
        }
    }

    private static Task FailOverAsync(Scene scene) =>
        Task.WhenAll(scene.Cluster.Operator.FailOverAsync(new()), ExpectMoveAsync(scene, mayOverlap: false));

    private static async Task DrainAsync(Scene scene)
    {
        var drain = scene.Cluster.Operator.SuspendAsync(new() { Node = scene.Victim.Name, HandsOver = true, Why = "drill", Actor = "dba" });
        await ExpectMoveAsync(scene, mayOverlap: false);
        scene.RequireSuccess("a drain", await drain);
        await scene.Cluster.Operator.ResumeAsync(scene.Victim.Name);
    }

    private static async Task ShutDownAsync(Scene scene)
    {
        await Task.WhenAll(scene.Victim.StopAgentAsync(hostShutsDown: true), ExpectMoveAsync(scene, mayOverlap: false));
        await HostFaults.WhileOffAsync(scene.Victim, scene.HoldAsync);
    }

    /// <summary>The lease expires, and the restarted agent cannot acquire another, but the primary serves on.</summary>
    private static async Task LoseEtcdInMaintenanceAsync(Scene scene)
    {
        await scene.Cluster.Operator.SuspendAsync();
        await scene.World.Outside.After(Seconds(3));
        await KeepingAsync(scene, scene.WhileAsync("agents-restarted-without-etcd", scene.HoldAsync));
    }

    /// <summary>The agents reload one at a time, first into the other value of virtual_address.follows, and then back.</summary>
    private static async Task ChangeOptionAsync(Scene scene)
    {
        await scene.Cluster.Operator.FailOverAsync(new() { Target = "pg3" });
        await scene.WaitAsync(Seconds(5), Seconds(10));
        var address = scene.Cluster.Config.VirtualAddress;
        foreach (var follows in (AddressTarget[])[AddressTarget.Pooler, AddressTarget.Primary])
        {
            foreach (var node in scene.Dice.Shuffle(scene.Cluster.Nodes))
            {
                node.Configs.Add(node.Config with { VirtualAddress = address with { Follows = follows } });
                await node.ReloadAgentAsync();
                await scene.WaitAsync(Ms(500), Seconds(1));
            }

            await scene.World.Outside.After(Seconds(10));
            Expect(scene, scene.Cluster.Address.Holders.Count() == 1, $"the address has no single holder after the change to {follows}");
        }
    }

    private static async Task MoveSiteAsync(Scene scene)
    {
        foreach (var site in (string[])["b", SiteConfig.Main])
        {
            scene.RequireSuccess("a site move", await scene.Cluster.Operator.FailOverAsync(new() { Site = site }));
            await scene.World.Outside.After(Delay);
            if (AddressOracle.FindMisplaced(scene.Cluster) is { } outage)
            {
                scene.World.Fail(outage);
            }

            await scene.WaitAsync(Seconds(30), Seconds(40));
        }
    }
}
