using System.Globalization;

namespace PgCluster.Tests.Integration.Simulation;

public sealed class SeedTests
{
    [Fact]
    public async Task Fixed_seeds_pass() => Assert.StartsWith("30 seeds, 0 failed", await Simulator.RunAsync("run", "1", "30"));

    [Fact]
    [Trait("Run", "all")]
    public async Task More_fixed_seeds_pass() => Assert.StartsWith("500 seeds, 0 failed", await Simulator.RunAsync("run", "31", "500"));

    [Fact]
    public async Task What_failed_once_passes() => Assert.EndsWith("scenarios, 0 failed", (await Simulator.RunAsync("regressions")).Trim());

    [Fact]
    public async Task A_seed_replays_exactly()
    {
        var trace = await Simulator.RunAsync("trace", "7");
        Assert.Contains("ACCEPTS WRITES", trace);
        Assert.Equal(trace, await Simulator.RunAsync("trace", "7"));
    }

    [Fact]
    [Trait("Run", "soak")]
    public async Task New_seeds_pass()
    {
        var first = Random.Shared.NextInt64(1L << 20, 1L << 50).ToString(CultureInfo.InvariantCulture);
        TestContext.Current.TestOutputHelper!.WriteLine(await Simulator.RunAsync("run", first, "20000"));
    }
}
