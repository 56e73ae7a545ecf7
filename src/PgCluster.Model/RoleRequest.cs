namespace PgCluster;

/// <summary>What is asked of the roles of a cluster.</summary>
public sealed record RoleRequest
{
    /// <summary>How many voters there are to be, the primary among them; at least 1.</summary>
    public int Voters { get; init; } = 3;

    /// <summary>How many non-voting standbys there are to be; at least 0.</summary>
    public int StandBys { get; init; } = 3;

    /// <summary>What becomes of a voter that is offline when nobody can take its place.</summary>
    public RoleMode Mode { get; init; }

    /// <summary>Most changes of one plan; at least 1.</summary>
    public int MaxSteps { get; init; } = 100;
}

/// <summary>What becomes of a voter that is offline when nobody can take its place.</summary>
public enum RoleMode
{
    /// <summary>It stays a voter: commits may wait until it is back, and none is acknowledged by fewer than asked for.</summary>
    Strict = 0,

    /// <summary>It is dropped, so that commits go on with those that are left; the plan says so as a warning.</summary>
    Relaxed,
}

/// <summary>What is asked of an adjustment of the roles.</summary>
public sealed record RoleAdjustmentRequest
{
    /// <summary>Most changes of the adjustment; 0 for as many as the leader makes by itself in one round.</summary>
    public int MaxSteps { get; init; }

    /// <summary>True to see the plan and change nothing.</summary>
    public bool PlanOnly { get; init; }

    /// <summary>Why, for the history.</summary>
    public string Why { get; init; } = "";

    /// <summary>user@host of who asks.</summary>
    public string Actor { get; init; } = "";

    /// <summary>Name in the certificate of who asks, as the agent has seen it; null without one.</summary>
    public string? Certificate { get; init; }
}
