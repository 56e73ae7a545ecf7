using PgCluster.Tests.Simulation.Cluster;
using PgCluster.Tests.Simulation.Faults;

namespace PgCluster.Tests.Simulation.Sites;

/// <summary>The loss of the active site together with its etcd, in a cluster without a witness.</summary>
internal static class LostStoreFaults
{
    public static IEnumerable<Fault> All => new[]
    {
        Fault.Sequence("site-and-etcd-replaced", ReplaceLostSiteAsync), Fault.Sequence("running-site-replaced", ReplaceRunningSiteAsync),
        Fault.Sequence("site-and-etcd-return", ReturnAsync), Fault.Sequence("site-returns-during-its-replacement", RaceAsync),
        Fault.Sequence("site-returns-after-the-hold", ReturnAfterHoldAsync),
    }.Select(fault => fault with { Applies = setup => setup.Config.StoreSite is not null, Weight = 8 });

    /// <summary>The lost site returns in any order, at first without the link. The oracles verify that it does not write.</summary>
    private static async Task ReplaceLostSiteAsync(Scene scene)
    {
        var (cluster, link) = (scene.Cluster, new SiteLink(scene.Cluster));
        await WhileOffAsync(scene, async () =>
        {
            link.Cut();
            await scene.WaitAsync(Seconds(8), Seconds(20));
            await ForceAsync(scene, link);
            await scene.WaitAsync(Ms(10), Seconds(15));
        });
        await scene.WaitAsync(Ms(10), Seconds(120));
        link.Heal();
        await scene.WaitAsync(Seconds(10), Seconds(11));
        Require(scene, link.Behind.TrueForAll(node => node.Agent?.Config.Etcd.Epoch == cluster.Stores.Declared.Epoch), "old etcd in use");
    }

    /// <summary>The documented limit: the site writes behind a cut link, and fails over twice.</summary>
    private static async Task ReplaceRunningSiteAsync(Scene scene)
    {
        var (cluster, link, old) = (scene.Cluster, new SiteLink(scene.Cluster), scene.Cluster.Etcd);
        link.Cut();
        await scene.WaitAsync(Seconds(8), Seconds(20));
        cluster.Exclusions.OnSiteCutOff(link.Behind);
        await ForceAsync(scene, link);
        for (var crashes = 0; crashes < 2; crashes++)
        {
            link.Behind.Find(node => node.Server.AcceptsWrites)?.Server.Kill("by the fault");
            await scene.WaitAsync(Seconds(40), Seconds(50));
            Require(scene, link.Behind.Exists(node => node.Server.AcceptsWrites), "the cut has prevented a failover");
        }

        // The primary's host may be the first that reaches the other site.
        var primary = link.Behind.Find(node => node.Server.AcceptsWrites)!;
        link.Heal(primary.Host);
        await scene.World.Outside.After(scene.Dice.Between(Ms(1), Seconds(10)));
        link.Heal([.. link.Far.Except([primary.Host])]);
        cluster.Exclusions.OnLinkReturned();
        await scene.World.Outside.After(Seconds(10));
        Require(scene, LastLeader.FromJson(old.Get(StoreKeys.LastLeader)!.Value)!.Node == primary.Name, "an election in the replaced etcd");
    }

    /// <summary>No move is forced. The site starts as soon as it reaches the other one, and not before.</summary>
    private static async Task ReturnAsync(Scene scene)
    {
        var link = new SiteLink(scene.Cluster);
        await WhileOffAsync(scene, async () =>
        {
            link.Cut();
            await scene.HoldAsync();
        });
        await scene.WaitAsync(Seconds(30), Seconds(90));
        Require(scene, scene.Cluster.Primary is null, "a site has started although the other one may have the primary");
        link.Heal();
    }

    /// <summary>The site returns with the link, at any moment after the plan has found it down.</summary>
    private static async Task RaceAsync(Scene scene)
    {
        var (cluster, remote, move) = (scene.Cluster, scene.Cluster.Remote, Task.CompletedTask);
        await WhileOffAsync(scene, async () =>
        {
            await scene.WaitAsync(Seconds(8), Seconds(9));
            move = MoveAsync();
        });
        await move;

        async Task MoveAsync()
        {
            await scene.WaitAsync(Ms(100), Seconds(30));
            if (await StoreMoves.HoldAsync(cluster, remote, cluster.Active))
            {
                // The new etcd takes some time to start, and the operator's command may be interrupted and repeated.
                await scene.WaitAsync(Ms(100), Seconds(40));
                await StoreMoves.ReplaceAsync(cluster, remote, []);
                await FailOverAsync(scene, remote[0].Site);
            }
        }
    }

    /// <summary>The site returns with the link after a forced move has marked the other site, and long before the new etcd.</summary>
    private static async Task ReturnAfterHoldAsync(Scene scene)
    {
        var cluster = scene.Cluster;
        var remote = cluster.Remote;
        await WhileOffAsync(scene, async () =>
        {
            await scene.WaitAsync(Seconds(8), Seconds(9));
            await StoreMoves.HoldAsync(cluster, remote, reachable: []);
        });
        var pausesBefore = CountPauses();
        await scene.WaitAsync(Seconds(50), Seconds(60));
        Require(scene, cluster.Primary is null, "a site has started during its replacement");

        // Each election that a node wins pauses the poolers, although that node is then refused the lease.
        Require(scene, CountPauses() - pausesBefore <= 2 * 60, "a winner repeats its election more than twice per second");
        await StoreMoves.ReplaceAsync(cluster, remote, []);
        await FailOverAsync(scene, remote[0].Site);

        int CountPauses() => cluster.Poolers.Max(host => host.Pooler?.Pauses ?? 0);
    }

    /// <summary>Switches off the active site and freezes its etcd. etcd continues up to 20 s after the nodes have booted.</summary>
    private static Task WhileOffAsync(Scene scene, Func<Task> meanwhile)
    {
        var etcd = scene.Cluster.Etcd;
        etcd.Host.Freeze();
        return SiteFaults.WhileOffAsync(scene, scene.Cluster.Active, async () =>
        {
            await meanwhile();
            scene.World.Outside.Post(scene.Dice.Spread(Ms(1), Seconds(20)), () =>
            {
                etcd.ExtendLeases();
                etcd.Host.Thaw();
            });
        });
    }

    /// <summary>The operator may reach only half of the nodes. The others learn of the new etcd from those.</summary>
    private static async Task ForceAsync(Scene scene, SiteLink link)
    {
        var remote = scene.Dice.Shuffle(scene.Cluster.Remote);
        var told = remote[..scene.Dice.Between((remote.Length + 1) / 2, remote.Length)];
        await StoreMoves.HoldAsync(scene.Cluster, told, reachable: []);
        await StoreMoves.ReplaceAsync(scene.Cluster, told, link.Far);
        link.AddNear(scene.Cluster.Etcd.Host);
        await FailOverAsync(scene, remote[0].Site);
    }

    private static async Task FailOverAsync(Scene scene, string site)
    {
        var request = new FailoverRequest { Site = site, Force = true, AllowDataLoss = true };
        OperationOutcome? outcome = null;
        for (var end = scene.World.Now + Seconds(60); outcome != OperationOutcome.Succeeded && scene.World.Now < end;)
        {
            outcome = await scene.Cluster.Operator.FailOverAsync(request);
            await scene.World.Outside.After(Ms(500));
        }

        scene.ExpectSuccess("a forced move", outcome);
    }

    private static void Require(Scene scene, bool holds, string failure) => SiteScenarios.Require(scene, holds, failure);

    /// <summary>
    /// The link between the sites, as the operator sees it. The remote site and the operator are near. The active site and its etcd are
    /// far, behind the link.
    /// </summary>
    private sealed class SiteLink(SimulatedCluster cluster)
    {
        private readonly List<Host> _near = [.. cluster.Remote.Select(node => node.Host), cluster.Operator.Host];

        public List<Node> Behind { get; } = cluster.Active;

        public Host[] Far { get; } = [.. cluster.Active.Select(node => node.Host), cluster.Etcd.Host];

        public void AddNear(Host host) => _near.Add(host);

        public void Cut() => Each(Far, cluster.World.Network.Cut);

        public void Heal() => Heal(Far);

        public void Heal(params Host[] hosts) => Each(hosts, cluster.World.Network.Heal);

        private void Each(Host[] hosts, Action<Host, Host> change) => _near.ForEach(near => Array.ForEach(hosts, far => change(far, near)));
    }
}
