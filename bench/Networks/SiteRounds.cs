using PgCluster.Engine.Configuration;

namespace PgCluster.Bench.Networks;

/// <summary>Measures crashes without and with a second site and a witness, and planned moves between the sites.</summary>
internal sealed class SiteRounds(Bed bed, OurCluster cluster, int roundTripMs, int siteRoundTripMs)
{
    private const string Remote = "b", Witness = "pg07";
    private const int ExpectedCrashSeconds = 10;
    private static readonly string[] RemoteNodes = ["pg05", "pg06"];

    public List<Measurement> Measurements { get; } = [];

    public int LostCommits { get; private set; }

    public async Task RunAsync(int rounds)
    {
        await cluster.CreateFirstSiteAsync();
        bed.Switch.RoundTrip = TimeSpan.FromMilliseconds(roundTripMs);
        await RepeatAsync(rounds, clients => CrashAsync(clients, "one site"));

        await cluster.AddSiteAsync(Remote, RemoteNodes, Witness);
        bed.Switch.SiteRoundTrip = TimeSpan.FromMilliseconds(siteRoundTripMs);
        Array.Fill(bed.Switch.Sites, SiteConfig.Main);
        Array.ForEach(RemoteNodes, node => bed.Switch.Sites[Bed.PortOf(node)] = Remote);
        bed.Switch.Sites[Bed.PortOf(Witness)] = Witness;
        await RepeatAsync(rounds, clients => CrashAsync(clients, "two sites"));
        await RepeatAsync(2 * rounds, MoveAsync);
    }

    private async Task RepeatAsync(int rounds, Func<Clients, Task> round)
    {
        await using var clients = await Clients.StartAsync(bed, cluster);
        for (var number = 0; number < rounds; number++)
        {
            await round(clients);
        }

        await SettleAsync();
        LostCommits += await clients.CountLostCommitsAsync();
    }

    private async Task CrashAsync(Clients clients, string layout)
    {
        var primary = (await SettleAsync()).Primary!;
        var routes = await clients.MeasureAsync(() => bed.CrashAsync(primary, cluster.DataDirectory));
        Record(new("crash", roundTripMs, layout, "the active site", routes[0].Seconds, routes[0].Errors));
        if (routes[0].Seconds > ExpectedCrashSeconds)
        {
            await bed.PrintJournalsAsync();
        }
    }

    /// <summary>The workstation, with the command and the clients, is at the target site.</summary>
    private async Task MoveAsync(Clients clients)
    {
        var target = bed.Switch.Sites[0] = bed.Switch.Sites[0] == Remote ? SiteConfig.Main : Remote;
        await SettleAsync();
        var routes = await clients.MeasureAsync(() => cluster.FailOverAsync(new() { Site = target }));
        foreach (var (site, seconds, errors) in routes)
        {
            Record(new("planned", siteRoundTripMs, "two sites", site == target ? "the target site" : "the other site", seconds, errors));
        }

        if (routes.Any(route => route.Errors > 0))
        {
            await bed.PrintJournalsAsync();
        }
    }

    private void Record(Measurement measurement)
    {
        Measurements.Add(measurement with { Seconds = Samples.Round(measurement.Seconds) });
        BenchOutput.Progress($"{Measurements[^1]}");
    }

    /// <summary>Waits until all nodes stream, and then for a random point of the cluster's timers.</summary>
    private async Task<ClusterSummary> SettleAsync()
    {
        ClusterSummary? summary = null;
        await bed.UntilAsync("the cluster is healthy", async () => (summary = await cluster.FindSummaryAsync()) is { Primary: not null }
            && summary.NodesRunning == summary.Nodes && summary.LockHolder is null
            && summary.SynchronousStandbys.Count == (summary.ActiveSite == Remote ? RemoteNodes.Length : cluster.Nodes.Count) - 1);
        await Task.Delay(Random.Shared.Next(6000, 7000), bed.Token);
        return summary!;
    }
}
