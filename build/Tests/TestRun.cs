using System.Diagnostics;

namespace PgCluster.Build;

/// <summary>One run of <c>./build.sh test</c>: finds the selected jobs, runs those that have not passed yet, and reports.</summary>
sealed class TestRun(Repository repository, string? pwsh, TestSelection selection, TextWriter log)
{
    readonly TestEquipment _equipment = new(repository, selection, log);
    readonly Stopwatch _clock = Stopwatch.StartNew();

    /// <summary>True when no test failed.</summary>
    public async Task<bool> RunAsync(CancellationToken cancellationToken)
    {
        var jobs = await FindJobsAsync(cancellationToken);
        var store = selection.IsProof ? await OpenStoreAsync(jobs, cancellationToken) : null;
        var earlier = jobs.ToDictionary(job => job, job => store?.FindPassed(job));
        var report = new TestReport(selection, jobs, [.. earlier.Values.OfType<SuiteResult>()], log);
        if (jobs.FindAll(job => earlier[job] is null) is [_, ..] pending && !IsLate)
        {
            await _equipment.PrepareAsync(pending, keepsLogs: pending.Count < jobs.Count, cancellationToken);
            await TestQueue.RunAsync(pending, _equipment.AddAgentAsync(pending, cancellationToken), async job =>
            {
                if (!IsLate)
                {
                    report.Begin(job);
                    var result = await RunAsync(job, cancellationToken);
                    report.End(store?.Record(job, result.RequireComplete()) ?? result);
                }
            });
        }

        if (report.Total.Failed == 0 && selection.Depth == TestDepth.Soak)
        {
            // The next soak run draws new seeds.
            jobs.ForEach(job => store?.Forget(job));
        }

        var hasPassedEverywhere = report.Total.Failed == 0 && selection.IsUniform;
        if (hasPassedEverywhere && selection is { Servers: { } release, Depth: { } depth and not TestDepth.Soak })
        {
            await new ServerTable(repository, log).WriteAsync(release, depth, report.Total, cancellationToken);
        }

        report.Summarize(_equipment.AgentKind);
        return report.Total.Failed == 0;
    }

    bool IsLate => _clock.Elapsed > selection.StartsWithin;

    async Task<List<TestJob>> FindJobsAsync(CancellationToken cancellationToken)
    {
        var xunit = new XunitSuite(repository, selection, _equipment.Variables);
        List<TestJob> jobs = [];
        if (selection.Servers is null && await xunit.UnitJobAsync(log, cancellationToken) is { } unitTests)
        {
            jobs.Add(unitTests);
        }

        if (selection.IsOnlyTour)
        {
            jobs.Add(Seeds());
        }
        else
        {
            jobs.AddRange(await xunit.IntegrationJobsAsync(log, cancellationToken));
        }

        if (selection.Servers is null)
        {
            jobs.AddRange(new PesterSuite(repository, selection, pwsh).Jobs());
            jobs.AddRange(new BenchRound(repository, selection, _equipment.Variables).Jobs());
        }

        if (jobs.Count == 0)
        {
            throw new BuildException("no test is selected; a directory can have tests only for --all, or only for --soak");
        }

        return jobs;
    }

    /// <summary>A few seeds of the simulator for the default run, which does not build the integration tests.</summary>
    TestJob Seeds()
    {
        const string Name = "Simulation";
        var simulator = Path.Combine(repository.Output("Simulation"), "PgCluster.Tests.Simulation.dll");

        // The simulator keeps its normal priority here, so the job takes a slot, after the agent is packed.
        return new(Name, TestNeeds.Simulation, RunSeedsAsync) { IsBackground = false, NeedsAgent = true };

        async Task<SuiteResult> RunSeedsAsync(TextWriter output, CancellationToken cancellationToken)
        {
            var exit = await Tool.RunAsync(simulator, ["run", "1", "16"], output, selection.JobTimeout, cancellationToken);
            return SuiteResult.OfProgram(Name, exit);
        }
    }

    async Task<ResultStore> OpenStoreAsync(List<TestJob> jobs, CancellationToken cancellationToken)
    {
        var listed = await Tool.ReadAsync(
            "git", ["-C", repository.Root, "ls-files", "-z", "--cached", "--others", "--exclude-standard"], log, cancellationToken);
        var inputs = new JobInputs(listed.Split('\0').Distinct().Where(path => File.Exists(repository.Path(path)))
            .ToDictionary(path => path, path => File.ReadAllText(repository.Path(path))));
        var machine = await _equipment.DescribeMachineAsync(cancellationToken);
        var digests = jobs.ToDictionary(job => job, job => inputs.DigestOf(job.Sources, machine + job.Filter));
        return new(repository.TestResult(selection.Depth == TestDepth.All ? "all" : "soak"), job => digests[job]);
    }

    async Task<SuiteResult> RunAsync(TestJob job, CancellationToken cancellationToken)
    {
        var began = _clock.Elapsed;
        await using var file = job.ShowsOutput ? null : File.CreateText(repository.TestResult(TestJob.FileName(job.Name, "log")));
        try
        {
            return await job.RunAsync(file ?? log, cancellationToken) with { Duration = _clock.Elapsed - began };
        }
        catch (BuildException e)
        {
            return SuiteResult.Broken(job.Name, e.Message);
        }
    }
}
