namespace PgCluster.Bench.Networks;

/// <param name="Seconds">The longest wait of a client on that route.</param>
internal sealed record Measurement(string Fault, int RoundTripMs, string Contender, string Route, double Seconds, int Errors);

/// <summary>Measures a crash, a lost host and a planned failover.</summary>
internal sealed class FailoverRounds(Bed bed, IContender contender)
{
    public List<Measurement> Measurements { get; } = [];

    public int LostCommits { get; private set; }

    public async Task RunAsync(int roundTripMs, int rounds)
    {
        bed.Switch.RoundTrip = TimeSpan.FromMilliseconds(roundTripMs);
        await UntilHealthyAsync();
        await using var clients = await Clients.StartAsync(bed, contender);
        for (var round = 0; round < rounds; round++)
        {
            await UntilHealthyAsync();
            var victim = await contender.FindVictimAsync();
            await MakePrimaryAsync(victim);
            await MeasureAsync("crash", () => bed.CrashAsync(victim, contender.DataDirectory));
            await MakePrimaryAsync(victim);
            await MeasureAsync("lost host", () => bed.RunAsync("bed", "cut", victim));
            await bed.RunAsync("bed", "boot", victim);
        }

        await UntilHealthyAsync();
        LostCommits += await clients.CountLostCommitsAsync();

        async Task MakePrimaryAsync(string node)
        {
            if (await UntilHealthyAsync() is var primary && primary != node)
            {
                await MeasureAsync("planned", () => contender.FailOverAsync(primary, node));
                await UntilHealthyAsync();
            }
        }

        async Task MeasureAsync(string fault, Func<Task> action)
        {
            // A fault should meet the timers of the cluster at a random point, and not the rest of the last recovery.
            await Task.Delay(Random.Shared.Next(2000, 3000), bed.Token);
            foreach (var (route, seconds, errors) in await clients.MeasureAsync(action))
            {
                Measurements.Add(new(fault, roundTripMs, contender.Name, route, Samples.Round(seconds), errors));
                BenchOutput.Progress($"{Measurements[^1]}");
            }
        }
    }

    private async Task<string> UntilHealthyAsync()
    {
        string? primary = null;
        await bed.UntilAsync($"{contender.Name} is healthy", async () => (primary = await contender.FindHealthyPrimaryAsync()) is not null);
        return primary!;
    }
}
