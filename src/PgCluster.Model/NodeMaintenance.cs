namespace PgCluster;

/// <summary>How the maintenance of one node went, and what clients felt of it.</summary>
public sealed record NodeMaintenance
{
    /// <summary>The cluster's name.</summary>
    public required string Cluster { get; init; }

    /// <summary>The node.</summary>
    public required string Name { get; init; }

    /// <summary>True when the work was done and the node is back in service and ready.</summary>
    public bool Succeeded => Error is null;

    /// <summary>The node that the primary was moved to; null when it did not move.</summary>
    public string? NewPrimary { get; init; }

    /// <summary>Seconds from taking the node out of service until it was ready, or until it failed.</summary>
    public double DurationSeconds { get; init; }

    /// <summary>Seconds for which the poolers held clients back.</summary>
    public double PausedSeconds { get; init; }

    /// <summary>What test writers saw meanwhile; null when none ran, or their rows could not be read back.</summary>
    public WriteGapReport? Clients { get; init; }

    /// <summary>What the script block returned.</summary>
    public IReadOnlyList<object> Output { get; init => field = Indexable.Of(value); } = [];

    /// <summary>What went wrong; null when nothing did.</summary>
    public string? Error { get; init; }
}
