using System.Globalization;

namespace PgCluster;

/// <summary>A long task that an agent runs in the background. A node runs at most one job at a time.</summary>
public sealed record NodeJob
{
    /// <summary>Identifies the job among those of its node.</summary>
    public required string Id { get; init; }

    /// <summary>Its kind: start, rewind, base backup, restore, major upgrade or version swap. Later versions may add kinds.</summary>
    public required string Kind { get; init; }

    /// <summary>When the job began, by the agent's clock.</summary>
    public DateTimeOffset StartedAt { get; init; }

    /// <summary>The node whose standby the server becomes; null when the job only starts the server.</summary>
    public string? Upstream { get; init; }

    /// <summary>Bytes copied so far; null while the job copies nothing.</summary>
    public long? BytesDone { get; init; }

    /// <summary>Estimated bytes to copy, which may grow; null when unknown.</summary>
    public long? BytesTotal { get; init; }

    /// <summary>The job in one line, for example "base backup from pg01, 42% (job 1798301234)".</summary>
    public override string ToString() => string.Create(
        CultureInfo.InvariantCulture,
        $"{Kind}{(Upstream is null ? "" : $" from {Upstream}")}{(BytesTotal > 0 ? $", {100 * BytesDone / BytesTotal}%" : "")} (job {Id})");
}
