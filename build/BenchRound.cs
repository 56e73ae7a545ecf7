using System.Globalization;

namespace PgCluster.Build;

/// <summary>One short round of every benchmark: whether each still runs and finds its clusters sound. Its times say nothing here.</summary>
sealed class BenchRound(Repository repository, IReadOnlyDictionary<string, string> environment, TextWriter log)
{
    const int TooSlow = 3;

    static readonly TimeSpan Budget = TimeSpan.FromMinutes(8);

    // The fault suite is a soak of its own, and one fault shows that it runs.
    static readonly Dictionary<string, string[]> Arguments = new(StringComparer.Ordinal)
    {
        ["Backups"] = ["--scale", "1", "--rounds", "1", "--failovers", "1"],
        ["Failover"] = ["--rounds", "1", "--warmup", "0"],
        ["Faults"] = ["--rounds", "1", "--fault", "postmaster-kill"],
        ["Handoff"] = ["--rounds", "3"],
        ["Observation"] = ["--samples", "10", "--calls", "10"],
        ["Pacemaker"] = ["--rounds", "1"],
        ["Patroni"] = ["--rounds", "1", "--warmup", "0"],
        ["Roles"] = [],
        ["Switchover"] = ["--scale", "10", "--samples", "1", "--rounds", "1"],
        ["Unplanned"] = ["--rounds", "1", "--warmup", "2", "--contender", "ours"],
    };

    /// <summary>Runs them two at a time.</summary>
    public async Task<SuiteResult> RunAsync(CancellationToken cancellationToken)
    {
        log.WriteLine("== bench");
        var projects = Directory.EnumerateFiles(repository.Path("bench"), "*.csproj", SearchOption.AllDirectories)
            .Select(f => Path.GetFileNameWithoutExtension(f)!).Order(StringComparer.Ordinal).ToArray();
        var failures = new string?[projects.Length];
        await Parallel.ForAsync(
            0, projects.Length, new ParallelOptions { MaxDegreeOfParallelism = 2, CancellationToken = cancellationToken },
            async (i, token) => failures[i] = await FailureOfAsync(projects[i], token));
        return failures.OfType<string>()
            .Aggregate(new SuiteResult("bench", failures.Count(f => f is null), 0, 0), (result, failure) => result.And(failure));
    }

    /// <summary>Runs one; null when it ended well.</summary>
    async Task<string?> FailureOfAsync(string project, CancellationToken cancellationToken)
    {
        if (!Arguments.TryGetValue(project, out var arguments))
        {
            return $"{project} has no arguments for a short round: add them to build/BenchRound.cs";
        }

        log.WriteLine($"-- {project}");
        return await Tool.RunAsync(
            Path.Combine(repository.Output(project), $"PgCluster.Bench.{project}.dll"), arguments, log, Budget, cancellationToken,
            environment) switch
        {
            0 or TooSlow => null,
            null => $"{project} did not finish within {Budget.TotalMinutes.ToString(CultureInfo.InvariantCulture)} minutes",
            var exit => $"{project} ended with exit code {exit}",
        };
    }
}
