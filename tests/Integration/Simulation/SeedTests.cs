using System.Globalization;

namespace PgCluster.Tests.Integration.Simulation;

public sealed class SeedTests
{
    internal const int AllSeeds = 500;
    internal const int SeedsPerScenario = 8;

    private const int QuickSeeds = 16;
    private const int FirstSeedWithSites = 1_000_000;
    private const int FirstSeedWithPrimaryAddress = 2_000_000;

    [Fact]
    public Task Fixed_seeds_pass() => RunSeedsAsync(1, QuickSeeds);

    [Fact]
    [Trait("Run", "all")]
    public Task More_fixed_seeds_pass() => RunSeedsAsync(QuickSeeds + 1, AllSeeds - QuickSeeds);

    [Fact]
    [Trait("Run", "all")]
    public Task Fixed_seeds_with_sites_pass() => RunSeedsAsync(FirstSeedWithSites, 100);

    [Fact]
    [Trait("Run", "soak")]
    public Task New_seeds_with_sites_pass() => RunSeedsAsync(FirstSeedWithSites + Random.Shared.Next(990_000), 10000);

    [Fact]
    [Trait("Run", "all")]
    public Task Fixed_seeds_with_an_address_on_the_primary_pass() => RunSeedsAsync(FirstSeedWithPrimaryAddress, 100);

    [Fact]
    [Trait("Run", "soak")]
    public Task New_seeds_with_an_address_on_the_primary_pass() =>
        RunSeedsAsync(FirstSeedWithPrimaryAddress + Random.Shared.Next(995_000), 5000);

    [Fact]
    public Task A_primary_that_a_planned_failover_has_stopped_returns_after_a_restore_of_etcd() => RunSeedsAsync(297488, 1);

    [Fact]
    public async Task Scripted_scenarios_pass() => Assert.Contains("scenarios, 0 failed", await Simulator.RunAsync("scenarios", "1"));

    [Fact]
    [Trait("Run", "all")]
    public async Task Scripted_scenarios_pass_with_more_seeds() =>
        Assert.Contains("scenarios, 0 failed", await Simulator.RunAsync("scenarios", $"{SeedsPerScenario}"));

    [Fact]
    [Trait("Run", "all")]
    public async Task No_failover_needs_more_round_trips_than_before()
    {
        var counts = (await Simulator.RunAsync("round-trips")).Trim().Split('\n').Select(line => line.Split(' '))
            .ToDictionary(words => words[0], words => double.Parse(words[1], CultureInfo.InvariantCulture));

        Assert.InRange(counts["planned"], 5, 11.5);
        Assert.InRange(counts["crash"], 5, 8.6);
        Assert.InRange(counts["crash-with-witness"], 3, 4.8);
        Assert.InRange(counts["lost-host"], 5, 12.8);
    }

    [Fact]
    [Trait("Run", "all")]
    public async Task A_seed_replays_exactly()
    {
        var trace = await Simulator.RunAsync("trace", "7");
        Assert.Contains("ACCEPTS WRITES", trace);
        Assert.Equal(trace, await Simulator.RunAsync("trace", "7"));
    }

    [Fact]
    [Trait("Run", "soak")]
    public Task New_seeds_pass() => RunSeedsAsync(Random.Shared.NextInt64(1L << 21, 1L << 50), 20000);

    private static async Task RunSeedsAsync(long first, int count)
    {
        var output = await Simulator.RunAsync("run", $"{first}", $"{count}");
        TestContext.Current.TestOutputHelper!.WriteLine(output);
        Assert.Contains($"{count} seeds, 0 failed", output);
    }
}
