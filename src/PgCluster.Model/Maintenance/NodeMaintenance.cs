namespace PgCluster;

/// <summary>The result of the maintenance of one node, and its effect on clients.</summary>
public sealed record NodeMaintenance
{
    /// <summary>The cluster's name.</summary>
    public required string Cluster { get; init; }

    /// <summary>The node.</summary>
    public required string Name { get; init; }

    /// <summary>True when the work succeeded, and the node is back in service and ready.</summary>
    public bool Succeeded => Error is null;

    /// <summary>The new primary; null when no failover was needed.</summary>
    public string? NewPrimary { get; init; }

    /// <summary>Seconds from taking the node out of service until it was ready, or until it failed.</summary>
    public double DurationSeconds { get; init; }

    /// <summary>Seconds for which the poolers were paused.</summary>
    public double PausedSeconds { get; init; }

    /// <summary>The measurements of the test writers; null when none ran, or their rows could not be verified.</summary>
    public WriteGapReport? Clients { get; init; }

    /// <summary>The output of the script block.</summary>
    public IReadOnlyList<object> Output { get; init => field = ValueList.Of(value); } = ValueList.Empty<object>();

    /// <summary>The error message; null when there was no error.</summary>
    public string? Error { get; init; }

    /// <inheritdoc/>
    public override string ToString() => $"maintenance of {Name}: {Error ?? "succeeded"}";
}
