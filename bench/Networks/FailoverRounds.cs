namespace PgCluster.Bench.Networks;

/// <param name="Seconds">The longest time between two commits of a client on that route.</param>
internal sealed record Measurement(string Fault, int RoundTripMs, string Contender, string Route, double Seconds, int Errors);

/// <summary>Measures a crash, a lost host and a planned failover. The two faults hit the first node of the connection strings.</summary>
internal sealed class FailoverRounds(Bed bed, IContender contender)
{
    public List<Measurement> Measurements { get; } = [];

    public int LostCommits { get; private set; }

    private string First => contender.Nodes[0];

    public async Task RunAsync(int roundTripMs, int rounds)
    {
        bed.Switch.RoundTrip = TimeSpan.FromMilliseconds(roundTripMs);
        for (var round = 0; round < rounds; round++)
        {
            await ReturnAsync(null);

            // New clients, because those of the last round have left the first node's pooler.
            await using var clients = await Clients.StartAsync(bed, contender);
            await MeasureAsync(clients, "crash", () => bed.CrashAsync(First, contender.DataDirectory));
            await ReturnAsync(clients);
            await MeasureAsync(clients, "lost host", () => bed.RunAsync("bed", "cut", First));
            await bed.RunAsync("bed", "boot", First);
            await ReturnAsync(clients);
            LostCommits += await clients.CountLostCommitsAsync();
        }

        async Task ReturnAsync(Clients? clients)
        {
            if (await UntilHealthyAsync() is var primary && primary != First)
            {
                await (clients is null
                    ? contender.FailOverAsync(primary, First)
                    : MeasureAsync(clients, "planned", () => contender.FailOverAsync(primary, First)));
                await UntilHealthyAsync();
            }
        }

        async Task MeasureAsync(Clients clients, string fault, Func<Task> action)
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
