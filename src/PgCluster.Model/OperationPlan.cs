namespace PgCluster;

/// <summary>A change before it happens: the run executes exactly these steps, in this order.</summary>
public sealed record OperationPlan
{
    /// <summary>Unique id; the report and the history carry it.</summary>
    public string Id { get; init; } = "";

    /// <summary>The kind of operation, for example failover.</summary>
    public required string Kind { get; init; }

    /// <summary>The cluster's name.</summary>
    public required string Cluster { get; init; }

    /// <summary>The primary before; null when there is none.</summary>
    public string? From { get; init; }

    /// <summary>The primary after; null when it does not change.</summary>
    public string? To { get; init; }

    /// <summary>The node it is about, several joined by commas; null when it is about the cluster.</summary>
    public string? Node { get; init; }

    /// <summary>True when the old primary is gone and cannot take part.</summary>
    public bool Forced { get; init; }

    /// <summary>The etcd revision the plan was made at; the run refuses when the cluster has moved on since.</summary>
    public long Revision { get; init; }

    /// <summary>The steps in order.</summary>
    public IReadOnlyList<PlanStep> Steps { get; init => field = Indexable.Of(value); } = [];

    /// <summary>What was looked at.</summary>
    public IReadOnlyList<PreflightCheck> Checks { get; init => field = Indexable.Of(value); } = [];

    /// <summary>Every node and whether it may take over.</summary>
    public IReadOnlyList<CandidateVerdict> Candidates { get; init => field = Indexable.Of(value); } = [];

    /// <summary>Sessions that would keep a pooler from pausing.</summary>
    public IReadOnlyList<PauseBlocker> Blockers { get; init => field = Indexable.Of(value); } = [];

    /// <summary>The nodes as the plan of a failover found them.</summary>
    internal IReadOnlyList<ClusterNode>? Nodes { get; init; }

    /// <summary>The servers that a restart restarts, in order.</summary>
    internal IReadOnlyList<string> Targets { get; init; } = [];

    /// <summary>True for a database move that pauses the poolers of a cluster.</summary>
    internal bool NeedsCluster { get; init; }

    /// <summary>What an external cluster manager says that it would do; null when none was asked.</summary>
    internal string? Forecast { get; init; }
}

/// <summary>One step of a plan.</summary>
/// <param name="Number">Place in the plan, from 1.</param>
/// <param name="Name">Stable name, without blanks.</param>
/// <param name="Description">What it does, to whom.</param>
/// <param name="Node">The node or pooler it touches; several are joined by commas; empty when it is the cluster.</param>
/// <param name="BudgetSeconds">How long it may take.</param>
/// <param name="Undo">What undoes it; empty when nothing has to be.</param>
/// <param name="PointOfNoReturn">True when nothing after this step is undone: the run goes on to the end.</param>
public sealed record PlanStep(
    int Number, string Name, string Description, string Node, double BudgetSeconds, string Undo = "", bool PointOfNoReturn = false);

/// <summary>Whether a node may become the primary, and why not.</summary>
/// <param name="Node">The node's name.</param>
/// <param name="Eligible">True when it may be promoted.</param>
/// <param name="Rank">1 for the best; 0 when not eligible.</param>
/// <param name="Reasons">Each reason against it, or what put it at its rank.</param>
public sealed record CandidateVerdict(string Node, bool Eligible, int Rank, IReadOnlyList<string> Reasons)
{
    /// <summary>Each reason against it, or what put it at its rank.</summary>
    public IReadOnlyList<string> Reasons { get; init => field = Indexable.Of(value); } = Indexable.Of(Reasons);
}
