using System.Globalization;

namespace PgCluster.Build;

/// <summary>Runs the suites, says what each did and what was not run, and ends with one line that sums up.</summary>
sealed class Suites(Repository repository, string? pwsh, TestSelection selection, TextWriter log)
{
    const int MostRepeated = 5;

    bool NeedsDebianPackage => selection.Depth == TestDepth.All || selection.Areas.Contains("Install");

    /// <summary>True when tests ran and none failed.</summary>
    public async Task<bool> RunAsync(CancellationToken cancellationToken)
    {
        if (selection.Servers is { } release)
        {
            return await RunWithServersAsync(release, await FindAgentAsync(cancellationToken), cancellationToken);
        }

        var packer = new Packer(repository, log);
        await packer.PackCmdletsAsync(cancellationToken);
        var settled = new List<SuiteResult>();
        foreach (var result in await new TestSchedule(repository, pwsh, selection, PrepareAgentAsync(packer, cancellationToken), log)
            .RunAsync(cancellationToken))
        {
            settled.Add(await RepeatAsync(result));
        }

        return Report(settled);
    }

    /// <summary>
    /// The native agent; null where there is none. Whoever works on one area does not wait for its compiler after each change.
    /// </summary>
    Task<string?> FindAgentAsync(CancellationToken cancellationToken) => selection.Depth == TestDepth.Areas && !NeedsDebianPackage
        ? new NativeAgent(repository, log).FindAsync(cancellationToken)
        : new NativeAgent(repository, log).GetAsync(cancellationToken);

    /// <summary>Completes the module and the packages with the agent; returns the variables of the tests that start it.</summary>
    async Task<Dictionary<string, string>> PrepareAgentAsync(Packer packer, CancellationToken cancellationToken)
    {
        var agent = await FindAgentAsync(cancellationToken);
        var module = await packer.AddAgentAsync(quickly: selection.Depth == TestDepth.Areas, cancellationToken);
        if (NeedsDebianPackage)
        {
            await packer.AddDebianPackageAsync(cancellationToken);
        }

        ModulePackage.Write(module, repository.Packages);
        return EnvironmentWith(agent);
    }

    /// <summary>What failed in a quick run is run once more, alone: what passes then is named as unstable.</summary>
    async Task<SuiteResult> RepeatAsync(SuiteResult result)
    {
        if (selection.Depth != TestDepth.Quick || result.Repeat is null || result.Failures.Count is 0 or > MostRepeated
            || result.Failures.Any(f => f.Part is null))
        {
            return result;
        }

        log.WriteLine($"== {result.Name}: repeating the failed tests alone");
        var again = await result.Repeat(result.Failures.Select(f => f.Part!).Distinct());
        return again.Failed > 0 || again.Passed == 0
            ? result
            : result with { Passed = result.Passed + result.Failed, Failed = 0, Failures = [], Unstable = result.Failures };
    }

    // Other servers change nothing for unit tests and cmdlets.
    async Task<bool> RunWithServersAsync(string release, string? agent, CancellationToken cancellationToken)
    {
        var result = await new XunitSuite(repository, log)
            .RunAsync("integration", "Integration", selection, selection.Budgets.Integration, EnvironmentWith(agent), cancellationToken)
            ?? throw new BuildException("these areas have no integration tests");
        result = await RepeatAsync(result);
        var isSound = Report([result]);
        if (isSound && selection is { Depth: TestDepth.Quick or TestDepth.All, Areas.Count: 0 })
        {
            await new ServerTable(repository, log).WriteAsync(release, selection.Depth, result, cancellationToken);
        }

        return isSound;
    }

    /// <summary>A cluster of native agents needs a sixth of the processor time of one that compiles itself while it runs.</summary>
    static Dictionary<string, string> EnvironmentWith(string? agent) => agent is null ? [] : new() { ["PGCLUSTER_TEST_AGENT"] = agent };

    /// <summary>Says the same when there was nothing to run, because something before the tests failed.</summary>
    public static bool ReportBroken(TextWriter log, string what)
    {
        log.WriteLine(what);
        log.WriteLine(Total([SuiteResult.Broken("build", what)]));
        return false;
    }

    bool Report(IReadOnlyList<SuiteResult> results)
    {
        foreach (var result in results)
        {
            log.WriteLine();
            log.WriteLine(result);
            foreach (var part in result.Slowest.Where(p => p.Seconds >= 5))
            {
                log.WriteLine(string.Create(CultureInfo.InvariantCulture, $"  {part.Seconds,5:0} s {part.Name}"));
            }

            foreach (var reason in result.NotRun.GroupBy(n => n.Why, StringComparer.Ordinal))
            {
                log.WriteLine($"  not run: {reason.Key}");
                foreach (var test in reason)
                {
                    log.WriteLine($"    {test.Name}");
                }
            }

            foreach (var failure in result.Unstable)
            {
                log.WriteLine($"  UNSTABLE, passed when run alone: {failure.Text}");
            }

            foreach (var failure in result.Failures)
            {
                log.WriteLine($"  failed: {failure.Text}");
            }
        }

        if (selection.Depth == TestDepth.Quick)
        {
            log.WriteLine();
            log.WriteLine(
                "This was the quick run: every feature once. Pacemaker, five and more nodes, hosts that are cut off, "
                    + "other versions of PostgreSQL, load, and a crash at each step are tested by --all.");
        }

        log.WriteLine(Total(results));
        return results.Sum(r => r.Passed) > 0 && results.All(r => r.Failed == 0);
    }

    static string Total(IReadOnlyList<SuiteResult> results) => string.Create(
        CultureInfo.InvariantCulture,
        $"Total: {results.Sum(r => r.Passed)} passed, {results.Sum(r => r.Failed)} failed, {results.Sum(r => r.Skipped)} skipped");
}
