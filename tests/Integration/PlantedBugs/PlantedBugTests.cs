using PgCluster.Tests.Integration.Simulation;

namespace PgCluster.Tests.Integration.PlantedBugs;

/// <summary>Each bug must be found by a part of what <see cref="SeedTests"/> runs.</summary>
[Trait("Run", "soak")]
public sealed class PlantedBugTests(MutantBuild build) : IClassFixture<MutantBuild>
{
    // The first scenario of this bug must find it with a single seed, as the quick run of the tests has.
    private const string FoundByQuickRun = "quorum-one-vote-too-small";

    public static TheoryData<string> Names => [.. PlantedBug.All.Select(bug => bug.Name)];

    [Theory]
    [MemberData(nameof(Names))]
    public async Task The_simulator_finds(string name)
    {
        var bug = new PlantedBug(name);
        await build.PlantAsync(bug);
        if (bug.Scenarios.Count == 0)
        {
            // Which check a random seed fails first depends on the timing. The same seed must pass without the bug.
            var failure = await FindAsync("run", "1", $"{SeedTests.AllSeeds}");
            var seed = failure.Split(' ')[1];
            await Simulator.RunAsync("run", seed, "1");
        }

        foreach (var (scenario, failure) in bug.Scenarios)
        {
            var seeds = name == FoundByQuickRun && scenario == bug.Scenarios[0].Name ? 1 : SeedTests.SeedsPerScenario;
            Assert.Matches($" failed: .*({failure})", await FindAsync("scenarios", $"{seeds}", scenario));
        }
    }

    /// <summary>Runs the simulator with the planted bug, asserts that it fails, and returns the line that describes the failure.</summary>
    private async Task<string> FindAsync(params string[] arguments)
    {
        var result = await Simulator.TryAsync(build.SimulatorFolder, arguments);
        Assert.True(result.ExitCode == 1, $"'{string.Join(' ', arguments)}' did not find the bug: {result.Output}{result.Error}");

        // The last line is the summary.
        var failure = result.Output.TrimEnd().Split('\n')[^2];
        TestContext.Current.TestOutputHelper!.WriteLine(failure);
        return failure;
    }
}
