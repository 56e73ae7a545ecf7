namespace PgCluster.Build;

/// <summary>One short round of every benchmark: whether each still runs and finds its clusters sound. Its times say nothing here.</summary>
sealed class BenchRound(Repository repository, IReadOnlyDictionary<string, string> environment, TextWriter log)
{
    const int TooSlow = 3;

    // The fault suite is a soak of its own, and one fault shows that it runs.
    static readonly Dictionary<string, string[]> Arguments = new(StringComparer.Ordinal)
    {
        ["Backups"] = ["--scale", "1", "--rounds", "1"],
        ["Layouts"] = ["--failovers", "1", "--nodes", "4", "--databases", "3", "--idle-seconds", "2"],
        ["Failover"] = ["--rounds", "1", "--warmup", "0"],
        ["Faults"] = ["--rounds", "1", "--fault", "postmaster-kill"],
        ["Handoff"] = ["--rounds", "3"],
        ["MajorUpgrade"] = ["--rounds", "1", "--tables", "10", "--rows", "10", "--many-tables", "0"],
        ["Networks"] = ["--rounds", "1", "--far-ms", "0", "--patroni", "0"],
        ["Observation"] = ["--samples", "10", "--calls", "10"],
        ["Pacemaker"] = ["--rounds", "1"],
        ["Patroni"] = ["--rounds", "1", "--warmup", "0"],
        ["Roles"] = [],
        ["Switchover"] = ["--scale", "10", "--samples", "1", "--rounds", "1"],
        ["Unplanned"] = ["--rounds", "1", "--warmup", "2", "--contender", "ours"],
    };

    /// <summary>Runs them one at a time, because several have short leases.</summary>
    /// <param name="timeLeft">The time that remains for all of them.</param>
    public async Task<SuiteResult> RunAsync(Func<TimeSpan> timeLeft, CancellationToken cancellationToken)
    {
        log.WriteLine("== bench");
        var result = new SuiteResult("bench", 0, 0, 0);
        foreach (var project in Directory.EnumerateFiles(repository.Path("bench"), "*.csproj", SearchOption.AllDirectories)
            .Select(f => Path.GetFileNameWithoutExtension(f)!).Order(StringComparer.Ordinal))
        {
            log.WriteLine($"-- {project}");
            var program = Path.Combine(repository.Output(project), $"PgCluster.Bench.{project}.dll");
            result = !Arguments.TryGetValue(project, out var arguments)
                ? result.And($"{project} has no arguments for a short round: add them to build/BenchRound.cs")
                : await Tool.RunAsync(program, arguments, log, timeLeft(), cancellationToken, environment) switch
                {
                    0 => result with { Passed = result.Passed + 1 },
                    TooSlow => result with { Passed = result.Passed + 1, Notes = [.. result.Notes, $"{project} missed a speed target"] },
                    null => result.And($"{project} did not finish within the timeout of the part"),
                    var exit => result.And($"{project} ended with exit code {exit}"),
                };
        }

        return result;
    }
}
