namespace PgCluster.Build;

/// <summary>One process in the queue of a test run. It is the unit that a resumed run repeats.</summary>
/// <param name="Name">The short name of its directory, and of its Pester file.</param>
/// <param name="Directory">The directory of its tests, which decides what it needs; see <see cref="TestNeeds"/>.</param>
/// <param name="RunAsync">Runs the tests, and writes their output.</param>
sealed record TestJob(string Name, string Directory, Func<TextWriter, CancellationToken, Task<SuiteResult>> RunAsync)
{
    /// <summary>The beginnings of the paths of its own sources. <see cref="JobInputs"/> adds what they use.</summary>
    public IReadOnlyList<string> Sources { get; init; } = [];

    /// <summary>Which of its tests run, if its name does not say so. A result is reused only with the same filter.</summary>
    public string Filter { get; init; } = "";

    /// <summary>True if its tests depend on timing, so that it runs without neighbors, and with the native agent.</summary>
    public bool IsAlone { get; init; } = TestNeeds.RunsAlone(Directory);

    /// <summary>True if it computes at the lowest priority, so that it can use the time in which the other jobs wait.</summary>
    public bool IsBackground { get; init; } = TestNeeds.IsSimulated(Directory);

    /// <summary>Something that exists once on a machine. Two jobs that need the same do not overlap.</summary>
    public string? Resource { get; init; } = TestNeeds.ResourceOf(Directory);

    public bool IsOnHosts => TestDirectories.IsIn(Directory, TestNeeds.Hosts);

    public bool NeedsAgent { get; init; } = TestNeeds.NeedsAgent(Directory);

    /// <summary>True if its output goes to the console instead of a file.</summary>
    public bool ShowsOutput { get; init; }

    /// <summary>The name of a job's file in artifacts/test-results, such as Integration.Backups.log.</summary>
    public static string FileName(string job, string extension) => $"{job.Replace('/', '.')}.{extension}";
}
