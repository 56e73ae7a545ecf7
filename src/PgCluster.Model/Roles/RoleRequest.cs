namespace PgCluster;

/// <summary>The requested numbers of nodes in each replication role.</summary>
public sealed record RoleRequest
{
    /// <summary>The number of synchronous candidates, including the primary; at least 1.</summary>
    public int Voters { get; init; } = 3;

    /// <summary>The number of StandBy nodes; at least 0.</summary>
    public int StandBys { get; init; } = 3;

    /// <summary>How to treat an offline synchronous candidate that no node can replace.</summary>
    public RoleMode Mode { get; init; }

    /// <summary>The maximum number of changes in one plan; at least 1.</summary>
    public int MaxSteps { get; init; } = 100;

    /// <inheritdoc/>
    public override string ToString() => $"Voters = {Voters}, StandBys = {StandBys}, {Mode}";
}

/// <summary>How to treat an offline synchronous candidate that no node can replace.</summary>
public enum RoleMode
{
    /// <summary>The node stays a candidate. Commits may block until it returns, but never wait for fewer standbys than requested.</summary>
    Strict = 0,

    /// <summary>The node is removed with a warning, so that commits continue with the remaining candidates.</summary>
    Relaxed,
}

/// <summary>The options for an adjustment of the replication roles.</summary>
public sealed record RoleAdjustmentRequest
{
    /// <summary>The maximum number of changes; 0 for the limit of the leader's automatic adjustments.</summary>
    public int MaxSteps { get; init; }

    /// <summary>True for a dry run.</summary>
    public bool PlanOnly { get; init; }

    /// <summary>The reason to record in the history.</summary>
    public string Why { get; init; } = "";

    /// <summary>The requesting user, as user@host.</summary>
    public string Actor { get; init; } = "";

    /// <summary>The name in the caller's certificate, as verified by the agent; null without a certificate.</summary>
    public string? Certificate { get; init; }
}
