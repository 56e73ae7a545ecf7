using PgCluster.Tests.Integration.Simulation;

namespace PgCluster.Tests.Integration.PlantedBugs;

/// <summary>Each bug must be found by a part of what <see cref="SeedTests"/> runs.</summary>
[Trait("Run", "all")]
public sealed class PlantedBugTests(MutantBuild build) : IClassFixture<MutantBuild>
{
    private const string FoundByQuickRun = "quorum-one-vote-too-small";

    public static TheoryData<string> Names => [.. PlantedBug.All.Select(bug => bug.Name)];

    [Theory]
    [MemberData(nameof(Names))]
    public async Task The_simulator_finds(string name)
    {
        var bug = new PlantedBug(name);
        await build.PlantAsync(bug);
        var result = await Simulator.TryAsync(
            build.SimulatorFolder,
            bug.Scenario is { } scenario
                ? ["scenarios", $"{(name == FoundByQuickRun ? 1 : SeedTests.SeedsPerScenario)}", scenario]
                : ["run", "1", $"{SeedTests.AllSeeds}"]);
        Assert.True(result.ExitCode == 1, $"the simulator did not find the bug: {result.Output}{result.Error}");

        // The last line is the summary.
        var failure = result.Output.TrimEnd().Split('\n')[^2];
        TestContext.Current.TestOutputHelper!.WriteLine(failure);
        if (bug.Scenario is null)
        {
            // Which check a random seed fails first depends on the timing. The same seed must pass without the bug.
            await Simulator.RunAsync("run", failure.Split(' ')[1], "1");
        }
        else
        {
            Assert.Matches($" failed: .*({bug.Failure})", failure);
        }
    }
}
