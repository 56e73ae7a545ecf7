using System.Globalization;

namespace PgCluster;

/// <summary>
/// The measurements of the test writers: the longest interruption of commits, and whether any acknowledged commit was lost.
/// </summary>
public sealed record WriteGapReport
{
    /// <summary>The number of concurrent writers, each with its own connection.</summary>
    public required int Writers { get; init; }

    /// <summary>The number of acknowledged commits.</summary>
    public required long Commits { get; init; }

    /// <summary>The longest time in which no commit of any writer was acknowledged, in milliseconds.</summary>
    public required double WriteGapMs { get; init; }

    /// <summary>The duration of the slowest commit, in milliseconds.</summary>
    public double LongestCommitMs { get; init; }

    /// <summary>
    /// The number of writers that waited ten seconds longer for an acknowledgement than the gap lasted, including reconnection attempts.
    /// </summary>
    public int HungWriters { get; init; }

    /// <summary>The number of statements and connection attempts that failed.</summary>
    public required long ClientErrors { get; init; }

    /// <summary>The number of reconnections.</summary>
    public long Reconnects { get; init; }

    /// <summary>Acknowledged commits that are not in the database.</summary>
    public required long LostCommits { get; init; }

    /// <summary>Commits that are in the database twice.</summary>
    public required long DoubledCommits { get; init; }

    /// <summary>Commits that returned an error to the client but are in the database. They do not count as lost.</summary>
    public long AmbiguousCommits { get; init; }

    /// <summary>The duration of the measurement in seconds.</summary>
    public double DurationSeconds { get; init; }

    /// <summary>
    /// The errors grouped by message, in the order of their first occurrence. Messages beyond the first twenty are combined.
    /// </summary>
    public IReadOnlyList<WriteError> Errors { get; init => field = ValueList.Of(value); } = ValueList.Empty<WriteError>();

    internal CommitSeries? Series { get; init; }

    /// <inheritdoc/>
    public override string ToString() => $"write gap {WriteGapMs:0} ms, {ClientErrors} errors, {LostCommits} lost commits";
}

/// <summary>An error that clients received, with its frequency.</summary>
/// <param name="Text">SQLSTATE and message, as the client saw them.</param>
/// <param name="Count">The number of statements and connection attempts that failed with it.</param>
/// <param name="AfterSeconds">The first occurrence, in seconds since the writers started.</param>
/// <param name="LastAfterSeconds">The last occurrence, in seconds since the writers started.</param>
public sealed record WriteError(string Text, long Count, double AfterSeconds, double LastAfterSeconds)
{
    /// <inheritdoc/>
    public override string ToString() => string.Create(
        CultureInfo.InvariantCulture,
        $"{Count} x {Text} ({AfterSeconds:0.0}{(LastAfterSeconds - AfterSeconds >= 0.1 ? $" to {LastAfterSeconds:0.0}" : "")} s)");
}
