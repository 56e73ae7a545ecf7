using System.Diagnostics;
using System.Globalization;

namespace PgCluster.Build;

/// <summary>Runs the suites, says what each did and what was not run, and ends with one line that sums up.</summary>
sealed class Suites(Repository repository, string? pwsh, TestSelection selection, TextWriter log)
{
    bool NeedsDebianPackage => selection.Parts.Contains(TestPart.Bench)
        || selection.Areas.Concat(selection.Parts.SelectMany(p => p.Areas)).Intersect(TestAreas.OnHosts).Any();

    /// <summary>True when tests ran and none failed.</summary>
    public async Task<bool> RunAsync(CancellationToken cancellationToken)
    {
        if (new DirectoryInfo(repository.Path("artifacts", "test-results", "logs")) is { Exists: true } logs)
        {
            logs.Delete(recursive: true);
        }

        if (selection.Servers is { } release)
        {
            return await RunWithServersAsync(release, await FindAgentAsync(cancellationToken), cancellationToken);
        }

        var packer = new Packer(repository, log);
        await packer.PackCmdletsAsync(cancellationToken);
        var agent = PrepareAgentAsync(packer, cancellationToken);
        var schedule = new TestSchedule(repository, pwsh, agent, log);
        if (selection.Depth != TestDepth.All)
        {
            return Report(await schedule.RunAsync(selection, cancellationToken));
        }

        await agent;
        var (results, verdicts) = (new List<SuiteResult>(), new List<string>());
        foreach (var part in selection.Parts)
        {
            var clock = Stopwatch.StartNew();
            var own = await schedule.RunAsync(part, cancellationToken);
            own = own.Any(r => r.Passed + r.Failed + r.Skipped > 0) ? own : [SuiteResult.Broken(part.Name, "selected no test")];
            var verdict = own.Any(r => r.Failed > 0) ? "FAILED" : own.Any(r => r.Passed > 0) ? "passed" : "NOT RUN";
            results.AddRange(own);
            verdicts.Add(FormattableString.Invariant($"part {part.Name}: {verdict} in {clock.Elapsed.TotalMinutes:0.0} min"));
            log.WriteLine(verdicts[^1]);
        }

        return Report(results, verdicts);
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

    // Other servers change nothing for unit tests and cmdlets.
    async Task<bool> RunWithServersAsync(string release, string? agent, CancellationToken cancellationToken)
    {
        var (xunit, budget, environment) = (new XunitSuite(repository, log), selection.Budgets.Integration, EnvironmentWith(agent));
        var result = await xunit.RunAsync("integration", "Integration", selection, budget, environment, cancellationToken)
            ?? throw new BuildException("these areas have no integration tests");
        var alone = (await xunit.RunAsync(
            "short-leases", "Integration", selection with { ShortLeases = true }, budget, environment, cancellationToken))!;
        var isSound = Report([result, alone]);
        result = result with { Passed = result.Passed + alone.Passed, Skipped = result.Skipped + alone.Skipped };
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

    bool Report(IReadOnlyList<SuiteResult> results, params List<string> verdicts)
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

            foreach (var note in result.Notes)
            {
                log.WriteLine($"  note: {note}");
            }

            foreach (var failure in result.Failures)
            {
                log.WriteLine($"  failed: {failure}");
            }
        }

        if (selection.Depth == TestDepth.Quick)
        {
            log.WriteLine();
            log.WriteLine(
                "This was the quick run: every feature once. Pacemaker, five and more nodes, hosts that are cut off, "
                    + "other versions of PostgreSQL, load, and a crash at each step are tested by --all.");
        }

        verdicts.ForEach(log.WriteLine);
        log.WriteLine(Total(results));
        return results.Sum(r => r.Passed) > 0 && results.All(r => r.Failed == 0);
    }

    static string Total(IReadOnlyList<SuiteResult> results) => string.Create(
        CultureInfo.InvariantCulture,
        $"Total: {results.Sum(r => r.Passed)} passed, {results.Sum(r => r.Failed)} failed, {results.Sum(r => r.Skipped)} skipped");
}
