using System.Diagnostics;
using static System.FormattableString;

namespace PgCluster.Bench.Networks;

/// <param name="AsynchronousSeconds">The time in which commits waited for no standby.</param>
/// <param name="AsynchronousAfterFailover">True if that happened before the cluster had recovered from a failover.</param>
internal sealed record SoakResult(
    int Faults, int Failovers, int LostCommits, double AsynchronousSeconds, bool AsynchronousAfterFailover, double LongestWaitSeconds,
    int ClientErrors, int AddressMoves, string? FailoverTimeReason)
{
    public bool Passed => this is { Failovers: <= 1, AddressMoves: <= 1, LostCommits: 0, AsynchronousAfterFailover: false };
}

/// <summary>Interrupts the network and freezes hosts for up to 4 s at random, while the network between the hosts loses packets.</summary>
internal sealed class BlipSoak(Bed bed, OurCluster cluster, Random random)
{
    private static readonly TimeSpan LongestFault = TimeSpan.FromSeconds(4);

    private readonly Stopwatch _asynchronous = new();
    private ClusterSummary _latest = null!;
    private bool _isRecovering;
    private bool _wasAsynchronousAfterFailover;

    public async Task<SoakResult> RunAsync(TimeSpan length)
    {
        bed.Switch.RoundTrip = TimeSpan.FromMilliseconds(2);
        await bed.UntilAsync("the cluster is healthy", async () => await cluster.FindHealthyPrimaryAsync() is not null);
        var (first, faults) = (_latest = await cluster.Client.GetClusterAsync(bed.Token), 0);
        var earlierMoves = await CountAddressMovesAsync();
        await using var clients = await Clients.StartAsync(bed, cluster);
        var routes = await clients.MeasureAsync(async () =>
        {
            var (clock, watching) = (Stopwatch.StartNew(), WatchAsync(length));
            for (bed.Switch.Loss = 0.05; clock.Elapsed < length; faults++)
            {
                await Task.Delay(random.Next(5000, 20000), bed.Token);
                await InterruptAsync(clock.Elapsed);
            }

            bed.Switch.Loss = 0;
            await watching;
        });
        await bed.UntilAsync(
            "all nodes run", async () => (_latest = await cluster.Client.GetClusterAsync(bed.Token)) is { NodesRunning: 3, Timeline: > 0 });
        return new(
            faults, _latest.Timeline - first.Timeline, await clients.CountLostCommitsAsync(), _asynchronous.Elapsed.TotalSeconds,
            _wasAsynchronousAfterFailover, routes.Max(route => route.Seconds), routes.Sum(route => route.Errors),
            await CountAddressMovesAsync() - earlierMoves, _latest.FailoverTimeReason);
    }

    /// <summary>Reads the agents' logs, because the history may lack a move while etcd was unavailable.</summary>
    private async Task<int> CountAddressMovesAsync()
    {
        var logs = await Task.WhenAll(
            cluster.Nodes.Select(node => bed.RunAsync("ssh", node, "journalctl -o short-unix -u pgcluster-supervise")));
        var holders = logs.SelectMany(log => log.Split('\n'))
            .Where(line => line.Contains("acquired the virtual address", StringComparison.Ordinal))
            .Order(StringComparer.Ordinal).Select(line => line.Split(' ')[1]).ToList();
        return holders.Count > 0
            ? holders.Zip(holders.Skip(1)).Count(pair => pair.First != pair.Second)
            : throw new InvalidOperationException("no agent has logged the virtual address");
    }

    private Task InterruptAsync(TimeSpan at)
    {
        var (length, kind) = (LongestFault * random.NextDouble(), random.Next(5));
        var host = random.Next(2) == 0 ? _latest.Primary! : cluster.Nodes[random.Next(cluster.Nodes.Count)];
        var what = kind switch { 0 => "isolate all hosts", < 3 => $"isolate {host}", _ => $"freeze {host}" };
        BenchOutput.Progress(Invariant($"{at:mm\\:ss} {what} for {length.TotalSeconds:0.0} s; the primary is {_latest.Primary}"));
        return kind switch
        {
            0 => bed.IsolateAsync(cluster.Nodes, length),
            < 3 => bed.IsolateAsync([host], length),
            _ => bed.FreezeAsync(host, length),
        };
    }

    private async Task WatchAsync(TimeSpan length)
    {
        for (var clock = Stopwatch.StartNew(); clock.Elapsed < length; await Task.Delay(500, bed.Token))
        {
            if (await cluster.FindSummaryAsync() is { Primary: not null } now)
            {
                _isRecovering = (_isRecovering || now.Timeline > _latest.Timeline) && now.SynchronousStandbys.Count < 2;
                var isAsynchronous = now.DataLossBound.Contains("commits exist only on", StringComparison.Ordinal);
                (isAsynchronous ? _asynchronous.Start : (Action)_asynchronous.Stop)();
                _wasAsynchronousAfterFailover |= isAsynchronous && _isRecovering;
                if ((now.FailoverTimeReason, isAsynchronous) != (_latest.FailoverTimeReason, false))
                {
                    BenchOutput.Progress($"      {now.Primary}: {now.FailoverTimeReason}; data loss: {now.DataLossBound}");
                }

                _latest = now;
            }
        }
    }
}
