namespace PgCluster;

/// <summary>Whether every acknowledged commit survives one simulated failure, with a proof or a counterexample.</summary>
public sealed record DurabilityVerdict
{
    /// <summary>The cluster's name.</summary>
    public required string Cluster { get; init; }

    /// <summary>Whether one node or one failure domain fails.</summary>
    public DurabilityScope Scope { get; init; }

    /// <summary>The node or failure domain that fails.</summary>
    public required string Lost { get; init; }

    /// <summary>All nodes that fail.</summary>
    public IReadOnlyList<string> LostNodes { get; init => field = ValueList.Of(value); } = ValueList.Empty<string>();

    /// <summary>True when the remaining or newly elected primary has every acknowledged commit.</summary>
    public bool Survives { get; init; }

    /// <summary>The primary after the failure; null when there is none, or when it depends on which standby had the last commits.</summary>
    public string? Primary { get; init; }

    /// <summary>The number of standbys in synchronous_standby_names (N).</summary>
    public int N { get; init; }

    /// <summary>The number of standbys that a commit waits for (W).</summary>
    public int W { get; init; }

    /// <summary>The number of listed standbys that must vote in an election (R), so that R + W > N.</summary>
    public int R { get; init; }

    /// <summary>The listed standbys that survive and can vote.</summary>
    public IReadOnlyList<string> Votes { get; init => field = ValueList.Of(value); } = ValueList.Empty<string>();

    /// <summary>True when commits continue after the failure without a change of synchronous_standby_names.</summary>
    public bool CommitsGoOn { get; init; }

    /// <summary>The proof or the counterexample.</summary>
    public string Evidence { get; init; } = "";

    /// <summary>The recommended action; empty when none is needed.</summary>
    public string Advice { get; init; } = "";

    /// <inheritdoc/>
    public override string ToString() => $"loss of {Lost}: {(Survives ? "no commit is lost" : "commits can be lost")}";
}

/// <summary>The extent of a simulated failure.</summary>
public enum DurabilityScope
{
    /// <summary>Any one node.</summary>
    Node = 0,

    /// <summary>All nodes of any one failure domain. A node without a failure domain counts as its own.</summary>
    Zone,

    /// <summary>All nodes of one site.</summary>
    Site,
}
