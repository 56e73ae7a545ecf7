namespace PgCluster;

/// <summary>The result of a simulated election: the next leader, and why the other nodes would not be chosen.</summary>
public sealed record ElectionOutlook
{
    /// <summary>The cluster's name.</summary>
    public required string Cluster { get; init; }

    /// <summary>The current leader; null when there is none.</summary>
    public string? Leader { get; init; }

    /// <summary>The node that would be elected; null when no node is eligible.</summary>
    public string? Winner { get; init; }

    /// <summary>True when the winner is known to have every acknowledged commit.</summary>
    public bool Vouched { get; init; }

    /// <summary>True when no election would be held, because automatic failover is off or suspended.</summary>
    public bool Suspended { get; init; }

    /// <summary>The explanation of the result.</summary>
    public string Evidence { get; init; } = "";

    /// <summary>Every node, the best first, with the reasons for its rank or exclusion.</summary>
    public IReadOnlyList<CandidateVerdict> Candidates { get; init => field = ValueList.Of(value); } = ValueList.Empty<CandidateVerdict>();

    /// <inheritdoc/>
    public override string ToString() => $"{Cluster}: {Winner ?? "no node"} would be elected";
}
