using PgCluster.Tests.Simulation.Cluster;
using PgCluster.Tests.Simulation.Faults;
using PgCluster.Tests.Simulation.Pooling;

namespace PgCluster.Tests.Simulation;

/// <summary>
/// Counts the round trips of a failover, as the growth of the slowest client's wait with the network's round trip. A request to the
/// simulated etcd and a transaction's way to the primary are one round trip each, and connections need no handshake.
/// </summary>
internal static class RoundTrips
{
    // The count of a single seed has a standard deviation of up to 2, and any new timer changes what a seed does. The median of this
    // many varies by up to 0.2, so one more round trip stands out.
    private const int Seeds = 161;

    // With two sites and a witness, only the requests to etcd cross a link.
    private const string WithWitness = "crash-with-witness";

    private static readonly (TimeSpan Near, TimeSpan Far) Distances = (Ms(40), Ms(100));

    public static IReadOnlyDictionary<string, Action<Scene>> Failovers { get; } = new Dictionary<string, Action<Scene>>
    {
        ["planned"] = scene => _ = scene.Cluster.Operator.FailOverAsync(new()),
        ["crash"] = scene => scene.Victim.Server.Kill("by the fault"),
        [WithWitness] = scene => scene.Victim.Server.Kill("by the fault"),
        ["lost-host"] = scene => _ = HostFaults.WhileOffAsync(scene.Victim, async () => await scene.World.Outside.After(Seconds(12))),
    };

    /// <summary>The median of several seeds.</summary>
    public static double Count(string failover) =>
        Enumerable.Range(1, Seeds).Select(seed => Count(failover, seed)).Order().ElementAt(Seeds / 2);

    /// <summary>Runs one failover on a network with this round trip, and returns the longest wait of a client.</summary>
    public static (TimeSpan Wait, RunResult Run) Measure(string failover, long seed, TimeSpan roundTrip, bool traces = false)
    {
        var wait = TimeSpan.Zero;
        var setup = failover == WithWitness ? ClusterSetup.WithSites(main: 3, remote: 2) : ClusterSetup.Shipped();
        var run = RunResult.Of(seed, traces, new(setup.WithPoolerOnEveryNode(), new(failover, async scene =>
        {
            if (failover == WithWitness)
            {
                scene.Cluster.Etcd.Host.Distance = roundTrip / 2;
            }
            else
            {
                scene.World.Network.RoundTrip = roundTrip;
            }

            var local = scene.Others.Where(node => node.Host.Site == scene.Victim.Host.Site);
            var clients = Task.WhenAll(local.Select(node => WriteAsync(scene, node.Pooler!.Pooler!)));
            await scene.WaitAsync(Seconds(3), Seconds(4));
            Failovers[failover](scene);
            wait = (await clients).Max();
        })));
        return run.Failure is null ? (wait, run) : throw new InvalidOperationException($"seed {seed} of {failover}: {run.Failure}");
    }

    /// <summary>If the wait grows by 300 ms when the round trip grows by 60 ms, the failover has five round trips.</summary>
    private static double Count(string failover, int seed)
    {
        var farWait = Measure(failover, seed, Distances.Far).Wait;
        var nearWait = Measure(failover, seed, Distances.Near).Wait;
        return (farWait - nearWait) / (Distances.Far - Distances.Near);
    }

    /// <summary>Commits one transaction after another, and returns the longest time between two commits.</summary>
    private static async Task<TimeSpan> WriteAsync(Scene scene, Pooler pooler)
    {
        var (last, longest, end) = (scene.World.Now, TimeSpan.Zero, scene.World.Now + Seconds(20));
        while (scene.World.Now < end)
        {
            var done = new TaskCompletionSource<bool>();
            pooler.Process.Post(() => pooler.Submit(done.SetResult));
            if (await done.Task)
            {
                var gap = scene.World.Now - last;
                longest = gap > longest ? gap : longest;
                last = scene.World.Now;
            }

            await scene.World.Outside.After(Ms(5));
        }

        return longest;
    }
}
