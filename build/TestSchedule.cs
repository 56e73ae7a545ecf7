using Lane = System.Collections.Generic.IReadOnlyList<System.Func<System.Threading.Tasks.Task<PgCluster.Build.SuiteResult?>>>;

namespace PgCluster.Build;

/// <summary>
/// What runs beside what, so that two processors are busy and no test is starved. Tests wait for their servers much of the time, so there
/// are always two lanes. The agent's compiler uses one processor: what needs no agent comes first.
/// </summary>
/// <param name="agent">Ends when the agent is there, with the variables of the tests that start it.</param>
sealed class TestSchedule(
    Repository repository, string? pwsh, TestSelection selection, Task<Dictionary<string, string>> agent, TextWriter log)
{
    const string Pacemaker = "Pacemaker";

    /// <summary>Runs all that is selected.</summary>
    public async Task<IReadOnlyList<SuiteResult>> RunAsync(CancellationToken cancellationToken)
    {
        var (xunit, pester) = (new XunitSuite(repository, log), new PesterSuite(repository, pwsh, log));
        var (earlyXunit, earlyPester) =
            (new XunitSuite(repository, log, isBehind: true), new PesterSuite(repository, pwsh, log, isBehind: true));
        var budgets = selection.Budgets;
        var hasPacemaker = selection.Depth == TestDepth.All || selection.Areas.Contains(Pacemaker);
        string[] early = selection.Depth is TestDepth.Quick or TestDepth.All ? [.. TestAreas.WithoutAgent] : [];
        var files = selection.ForPester(pester.Files).ToLookup(f => TestAreas.OfPester(f).Area == Pacemaker);

        // Where Pester runs later, beside Pacemaker, a third collection of xunit has its place.
        var integration = hasPacemaker ? selection with { Without = [.. early, Pacemaker], Slots = 3 } : selection with { Without = early };
        Lane engine =
        [
            () => earlyXunit.RunAsync("unit", "Unit", selection, budgets.Unit, new Dictionary<string, string>(), cancellationToken),
            () => earlyXunit.RunAsync(
                "integration-without-agent", "Integration", integration with { Only = early, Without = [] }, budgets.Integration,
                new Dictionary<string, string>(), cancellationToken),
            async () =>
                await xunit.RunAsync("integration", "Integration", integration, budgets.Integration, await agent, cancellationToken),
        ];
        Lane withoutAgent =
        [
            () => earlyPester.RunAsync(
                "pester-without-agent", [.. files[false].Where(TestAreas.IsWithoutAgent)], budgets.Pester, cancellationToken)
        ];
        Lane module = [() => PesterAsync("pester", files[false].Where(f => !TestAreas.IsWithoutAgent(f)))];

        // In turn, and a bench has a Pacemaker too: this machine can be connected to one network of hosts only. Pacemaker takes one
        // processor, and its moves are late beside more than Pester.
        Lane pacemaker =
        [
            async () => await xunit.RunAsync(
                "integration-pacemaker", "Integration", selection with { Only = [Pacemaker] }, budgets.Integration, await agent,
                cancellationToken),
            () => PesterAsync("pester-pacemaker", files[true]),
            async () =>
                selection.Depth == TestDepth.All ? await new BenchRound(repository, await agent, log).RunAsync(cancellationToken) : null,
        ];
        return hasPacemaker
            ? [.. await SideBySideAsync(engine, withoutAgent), .. await SideBySideAsync(module, pacemaker)]
            : await SideBySideAsync(engine, [.. withoutAgent, .. module]);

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
