using System.Diagnostics;
using Npgsql;
using static System.FormattableString;

namespace PgCluster.Bench.Networks;

/// <param name="Seconds">The longest wait of any client.</param>
internal sealed record DisturbanceResult(string Disturbance, double Seconds, int Errors, int Failovers, int AllowedFailovers);

/// <summary>Single faults of the primary, etcd, the network and the application's host, at a round trip of 2 ms.</summary>
internal sealed class Disturbances(Bed bed, OurCluster cluster)
{
    private const string Etcd = "$(systemctl show -P MainPID etcd)";

    private string _primary = "";

    public List<DisturbanceResult> Results { get; } = [];

    /// <summary>Returns the number of lost commits. The blips come last, because the leader remembers them for days.</summary>
    public async Task<int> RunAsync()
    {
        bed.Switch.RoundTrip = TimeSpan.FromMilliseconds(2);
        await using var clients = await Clients.StartAsync(bed, cluster);
        await MeasureAsync(clients, "crash with a nearly full WAL segment", 1, async () =>
        {
            await bed.RunAsync("ssh", _primary, "runuser -u postgres -- psql -X -c 'SELECT pg_switch_wal()' "
                + "-c \"SELECT pg_logical_emit_message(true, 'bench', repeat('x', 15000000))\"");
            await CrashAsync();
        });
        await MeasureAsync(clients, "the primary hangs", 1, () => bed.RunAsync("ssh", _primary, "pkill -STOP -x postgres"));
        await MeasureAsync(clients, "crash, and loss of the new primary's host a second after its promotion", 2, LoseSuccessorAsync);
        await MeasureAsync(clients, "all etcd members stall for 15 s", 0, () => StallEtcdAsync(15));
        await MeasureAsync(clients, "crash while etcd stalls for 5 s", 1, () => Task.WhenAll(StallEtcdAsync(5), CrashAsync()));
        await MeasureAsync(clients, "crash while the application's host is isolated for 5 s", 1,
            () => Task.WhenAll(bed.IsolateAsync([OurCluster.ApplicationHost], TimeSpan.FromSeconds(5)), CrashAsync()));
        foreach (var seconds in (double[])[0.5, 1, 4])
        {
            await MeasureAsync(clients, Invariant($"the primary's host is isolated for {seconds} s"), seconds > 1 ? 1 : 0,
                () => bed.IsolateAsync([_primary], TimeSpan.FromSeconds(seconds)));
        }

        await MeasureAsync(clients, "all hosts are isolated six times for 2 s", 0, async () =>
        {
            for (var blip = 0; blip < 6; blip++)
            {
                await bed.IsolateAsync(cluster.Nodes, TimeSpan.FromSeconds(2));
                await Task.Delay(6000, bed.Token);
            }
        });
        return await clients.CountLostCommitsAsync();
    }

    /// <summary>Cuts the power of the application's host, and measures how long its transaction keeps a lock.</summary>
    public async Task LoseLockHolderAsync()
    {
        const string Lock = "BEGIN; SELECT pg_advisory_xact_lock(1)";
        var pooler = cluster.Routes.Last(route => route.Driver == ClientDriver.Npgsql).ConnectionString;
        await using var holder = new NpgsqlConnection($"{pooler};Pooling=false;Password={cluster.Password}");
        await holder.OpenAsync(bed.Token);
        await using var locking = new NpgsqlCommand(Lock, holder);
        await locking.ExecuteNonQueryAsync(bed.Token);
        var clock = Stopwatch.StartNew();
        await bed.RunAsync("bed", "cut", OurCluster.ApplicationHost);
        await Clients.QueryAsync(bed, cluster, Lock + "; COMMIT");
        Results.Add(new("the application's host is lost while it holds a lock", Samples.Round(clock.Elapsed.TotalSeconds), 0, 0, 0));
    }

    private async Task MeasureAsync(Clients clients, string name, int allowedFailovers, Func<Task> fault)
    {
        // After a long silence the standby lease is off, which is no reason to wait here.
        ClusterSummary before = null!;
        await bed.UntilAsync("all standbys are synchronous", async () => (before = await ReadAsync()).SynchronousStandbys.Count == 2);
        await Task.Delay(3000, bed.Token);
        _primary = before.Primary!;
        var routes = await clients.MeasureAsync(fault);
        var failovers = (await ReadAsync()).Timeline - before.Timeline;
        Results.Add(new(name, Samples.Round(routes.Max(r => r.Seconds)), routes.Sum(r => r.Errors), failovers, allowedFailovers));
        BenchOutput.Progress($"{Results[^1]}");
    }

    private async Task<ClusterSummary> ReadAsync()
    {
        ClusterSummary? summary = null;
        await bed.UntilAsync("etcd responds", async () => (summary = await cluster.FindSummaryAsync()) is { Timeline: > 0 });
        return summary!;
    }

    private Task CrashAsync() => bed.CrashAsync(_primary, cluster.DataDirectory);

    private async Task LoseSuccessorAsync()
    {
        await CrashAsync();
        var successor = _primary;
        await bed.UntilAsync("a standby is promoted", async () => (successor = (await ReadAsync()).Primary ?? _primary) != _primary);
        await Task.Delay(1000, bed.Token);
        await bed.RunAsync("bed", "cut", successor);
        await Task.Delay(15000, bed.Token);
        await bed.RunAsync("bed", "boot", successor);
    }

    private async Task StallEtcdAsync(int seconds) => await Task.WhenAll(
        cluster.Nodes.Select(node => bed.RunAsync("ssh", node, Invariant($"kill -STOP {Etcd}; sleep {seconds}; kill -CONT {Etcd}"))));
}
