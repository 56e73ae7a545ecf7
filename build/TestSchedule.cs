using System.Diagnostics;
using Lane = System.Collections.Generic.IReadOnlyList<System.Func<System.Threading.Tasks.Task<PgCluster.Build.SuiteResult?>>>;

namespace PgCluster.Build;

/// <summary>
/// What runs beside what, so that two processors are busy and no test is starved. Tests wait for their servers much of the time, so there
/// are always two lanes. The agent's compiler uses one processor: what needs no agent comes first.
/// </summary>
/// <param name="agent">Ends when the agent is there, with the variables of the tests that start it.</param>
sealed class TestSchedule(Repository repository, string? pwsh, Task<Dictionary<string, string>> agent, TextWriter log)
{
    const string Pacemaker = "Pacemaker";

    /// <summary>Runs the suites of one part of --all in turn.</summary>
    public async Task<IReadOnlyList<SuiteResult>> RunAsync(TestPart part, CancellationToken cancellationToken)
    {
        var (xunit, pester) = (new XunitSuite(repository, log), new PesterSuite(repository, pwsh, log));
        var (all, environment, clock) = (new TestSelection(TestDepth.All, []), await agent, Stopwatch.StartNew());
        var areas = all with { Only = part.Areas };
        var integration = part == TestPart.ShortLeases ? all with { ShortLeases = true } : areas;
        SuiteResult?[] results =
        [
            part == TestPart.Rules ? await xunit.RunAsync("unit", "Unit", all, Left(), environment, cancellationToken) : null,
            await xunit.RunAsync(part.Name, "Integration", integration, Left(), environment, cancellationToken),
            await pester.RunAsync($"{part.Name}-pester", [.. areas.ForPester(pester.Files)], Left(), cancellationToken),
            part == TestPart.Bench ? await new BenchRound(repository, environment, log).RunAsync(Left, cancellationToken) : null,
        ];
        return [.. results.OfType<SuiteResult>()];

        TimeSpan Left() => TimeSpan.FromTicks(Math.Max(0, (TestPart.Timeout - clock.Elapsed).Ticks));
    }

    /// <summary>Runs any other selection. The tests with short leases come last, without neighbors.</summary>
    public async Task<IReadOnlyList<SuiteResult>> RunAsync(TestSelection selection, CancellationToken cancellationToken)
    {
        var (xunit, pester) = (new XunitSuite(repository, log), new PesterSuite(repository, pwsh, log));
        var (earlyXunit, earlyPester) =
            (new XunitSuite(repository, log, isBehind: true), new PesterSuite(repository, pwsh, log, isBehind: true));
        var budgets = selection.Budgets;
        var hasPacemaker = selection.Areas.Contains(Pacemaker);
        string[] early = selection.Depth == TestDepth.Quick ? [.. TestAreas.WithoutAgent] : [];
        var files = selection.ForPester(pester.Files).ToLookup(f => TestAreas.OfPester(f).Area == Pacemaker);
        var integration = selection with { Without = hasPacemaker ? [.. early, Pacemaker] : early };
        Lane engine =
        [
            () => earlyXunit.RunAsync("unit", "Unit", selection, budgets.Unit, new Dictionary<string, string>(), cancellationToken),
            () => earlyXunit.RunAsync(
                "integration-without-agent", "Integration", integration with { Only = early, Without = [] }, budgets.Integration,
                new Dictionary<string, string>(), cancellationToken),
            () => IntegrationAsync("integration", integration),
        ];
        Lane withoutAgent =
        [
            () => earlyPester.RunAsync(
                "pester-without-agent", [.. files[false].Where(TestAreas.IsWithoutAgent)], budgets.Pester, cancellationToken)
        ];
        Lane module = [() => PesterAsync("pester", files[false].Where(f => !TestAreas.IsWithoutAgent(f)))];

        // This machine can be connected to only one network of hosts, and Pacemaker needs a whole processor.
        Lane pacemaker =
        [
            () => IntegrationAsync("integration-pacemaker", selection with { Only = [Pacemaker] }),
            () => PesterAsync("pester-pacemaker", files[true]),
        ];
        Lane alone = [() => IntegrationAsync("short-leases", selection with { ShortLeases = true }), .. hasPacemaker ? pacemaker : []];
        return [.. await SideBySideAsync(engine, [.. withoutAgent, .. module]), .. await SideBySideAsync(alone)];

        async Task<SuiteResult?> IntegrationAsync(string name, TestSelection these) =>
            await xunit.RunAsync(name, "Integration", these, budgets.Integration, await agent, cancellationToken);

        async Task<SuiteResult?> PesterAsync(string name, IEnumerable<string> these)
        {
            await agent;
            return await pester.RunAsync(name, [.. these], budgets.Pester, cancellationToken);
        }
    }

    static async Task<IReadOnlyList<SuiteResult>> SideBySideAsync(params Lane[] lanes) =>
        [.. (await Task.WhenAll(lanes.Select(InTurnAsync))).SelectMany(results => results).OfType<SuiteResult>()];

    static async Task<List<SuiteResult?>> InTurnAsync(Lane lane)
    {
        var results = new List<SuiteResult?>();
        foreach (var suite in lane)
        {
            results.Add(await suite());
        }

        return results;
    }
}
