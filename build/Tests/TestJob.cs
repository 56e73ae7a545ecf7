namespace PgCluster.Build;

/// <summary>One process in the queue of a test run. It is the unit that a resumed run repeats.</summary>
/// <param name="Area">See <see cref="TestAreas"/>.</param>
/// <param name="RunAsync">Runs the tests, and writes their output.</param>
sealed record TestJob(string Name, string Area, Func<TextWriter, CancellationToken, Task<SuiteResult>> RunAsync)
{
    /// <summary>The beginnings of the paths of its own sources. <see cref="JobInputs"/> adds what they use.</summary>
    public IReadOnlyList<string> Sources { get; init; } = [];

    /// <summary>True if its tests depend on timing, so that it runs without neighbors, and with the native agent.</summary>
    public bool IsAlone { get; init; }

    /// <summary>True if it computes at the lowest priority, so that it can use the time in which the other jobs wait.</summary>
    public bool IsBackground { get; init; }

    /// <summary>Something that exists once on a machine. Two jobs that need the same do not overlap.</summary>
    public string? Resource { get; init; }

    public bool NeedsAgent { get; init; } = true;

    /// <summary>True if its output goes to the console instead of a file.</summary>
    public bool ShowsOutput { get; init; }
}
