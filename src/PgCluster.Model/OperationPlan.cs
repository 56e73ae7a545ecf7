namespace PgCluster;

/// <summary>The plan of an operation. A run executes exactly these steps, in this order.</summary>
public sealed record OperationPlan
{
    /// <summary>The unique id, which the report and the history also have.</summary>
    public string Id { get; init; } = "";

    /// <summary>The kind of operation, for example failover.</summary>
    public required string Kind { get; init; }

    /// <summary>The cluster's name.</summary>
    public required string Cluster { get; init; }

    /// <summary>The primary before the operation; null when there is none.</summary>
    public string? From { get; init; }

    /// <summary>The primary after the operation; null when it does not change.</summary>
    public string? To { get; init; }

    /// <summary>The nodes concerned, joined by commas; null when the operation concerns the whole cluster.</summary>
    public string? Node { get; init; }

    /// <summary>True for a forced failover, in which the old primary takes no part.</summary>
    public bool Forced { get; init; }

    /// <summary>The etcd revision on which the plan is based. The run is refused if the cluster has changed since.</summary>
    public long Revision { get; init; }

    /// <summary>The steps in order.</summary>
    public IReadOnlyList<PlanStep> Steps { get; init => field = ValueList.Of(value); } = ValueList.Empty<PlanStep>();

    /// <summary>The checks and their results.</summary>
    public IReadOnlyList<PreflightCheck> Checks { get; init => field = ValueList.Of(value); } = ValueList.Empty<PreflightCheck>();

    /// <summary>Every node's eligibility for promotion.</summary>
    public IReadOnlyList<CandidateVerdict> Candidates { get; init => field = ValueList.Of(value); } = ValueList.Empty<CandidateVerdict>();

    /// <summary>The sessions that would block the pause of a pooler.</summary>
    public IReadOnlyList<PauseBlocker> Blockers { get; init => field = ValueList.Of(value); } = ValueList.Empty<PauseBlocker>();

    /// <summary>The state of the nodes when a failover was planned.</summary>
    internal IReadOnlyList<ClusterNode>? Nodes { get; init; }

    /// <summary>The nodes to restart, in order.</summary>
    internal IReadOnlyList<string> Targets { get; init; } = [];

    /// <summary>True for a database move that pauses the poolers of a cluster.</summary>
    internal bool NeedsCluster { get; init; }

    /// <summary>The actions that an external cluster manager predicts; null when none was asked.</summary>
    internal string? Forecast { get; init; }

    /// <inheritdoc/>
    public override string ToString() => $"plan of a {Kind} in {Cluster}";
}

/// <summary>One step of a plan.</summary>
/// <param name="Number">The position in the plan, starting at 1.</param>
/// <param name="Name">A stable name without spaces.</param>
/// <param name="Description">The action of the step.</param>
/// <param name="Node">The affected nodes or poolers, joined by commas; empty for the whole cluster.</param>
/// <param name="BudgetSeconds">The step's timeout in seconds.</param>
/// <param name="Undo">The action that undoes the step; empty when none is needed.</param>
/// <param name="PointOfNoReturn">True when the operation can no longer be undone after this step, and always runs to its end.</param>
public sealed record PlanStep(
    int Number, string Name, string Description, string Node, double BudgetSeconds, string Undo = "", bool PointOfNoReturn = false)
{
    /// <inheritdoc/>
    public override string ToString() => $"{Number} {Name}";
}

/// <summary>Whether a node is eligible for promotion, with the reasons.</summary>
/// <param name="Node">The node's name.</param>
/// <param name="Eligible">True when the node may be promoted.</param>
/// <param name="Rank">1 for the best candidate; 0 when the node is not eligible.</param>
/// <param name="Reasons">The reasons for the node's exclusion or rank.</param>
public sealed record CandidateVerdict(string Node, bool Eligible, int Rank, IReadOnlyList<string> Reasons)
{
    /// <summary>The reasons for the node's exclusion or rank.</summary>
    public IReadOnlyList<string> Reasons { get; init => field = ValueList.Of(value); } = ValueList.Of(Reasons);

    /// <inheritdoc/>
    public override string ToString() => $"{Node}: {(Eligible ? "eligible" : "not eligible")}";
}
