namespace PgCluster;

/// <summary>Three views of a node's health: the caller's, the health observers', and the administrative state.</summary>
public sealed record NodeHealth
{
    /// <summary>The cluster's name.</summary>
    public required string Cluster { get; init; }

    /// <summary>The node's name.</summary>
    public required string Name { get; init; }

    /// <summary>The result of the caller's own probe.</summary>
    public HealthState Local { get; init; }

    /// <summary>The health observers' verdict.</summary>
    public HealthState Consensus { get; init; }

    /// <summary>
    /// The administrative state: Normal, NoFailover for a node that must never be promoted, or Suspended for one that is out of service.
    /// </summary>
    public string Administrative { get; init; } = "Normal";

    /// <summary>The user, end time and reason when the node is out of service; otherwise null.</summary>
    public string? Suspended { get; init; }

    /// <summary>The number of observers with a successful probe of the node within health.failover_timeout.</summary>
    public int HealthyVotes { get; init; }

    /// <summary>The number of healthy votes that the node needs.</summary>
    public int Needed { get; init; }

    /// <summary>The number of observers that have a vote.</summary>
    public int Voters { get; init; }

    /// <summary>The duration of the caller's probe in milliseconds.</summary>
    public double LatencyMs { get; init; }

    /// <summary>The finding of the caller's probe.</summary>
    public string Evidence { get; init; } = "";

    /// <summary>Each observer's vote, sorted by name.</summary>
    public IReadOnlyList<NodeVote> Votes { get; init => field = ValueList.Of(value); } = ValueList.Empty<NodeVote>();

    /// <summary>CLUSTER/NAME, which the cmdlets accept as a name.</summary>
    public override string ToString() => $"{Cluster}/{Name}";
}

/// <summary>The health of a node, according to one observer or to their quorum.</summary>
public enum HealthState
{
    /// <summary>The node has not been probed yet, or too few observers are reporting.</summary>
    Unknown = 0,

    /// <summary>The agent and PostgreSQL respond, and PostgreSQL accepts connections.</summary>
    Healthy,

    /// <summary>The probes of the node fail.</summary>
    Unhealthy,
}

/// <summary>One observer's vote on the health of one node.</summary>
public sealed record NodeVote
{
    /// <summary>The observer's name.</summary>
    public required string Observer { get; init; }

    /// <summary>True when a probe succeeded within health.failover_timeout.</summary>
    public bool Healthy { get; init; }

    /// <summary>True when the observer has probed the node within health.failover_timeout, with any result.</summary>
    public bool Fresh { get; init; }

    /// <summary>Seconds since the last probe; null when there was none.</summary>
    public double? AttemptAgeSeconds { get; init; }

    /// <summary>Seconds since the last successful probe; null when there was none.</summary>
    public double? SuccessAgeSeconds { get; init; }

    /// <summary>True when the node's agent responded to the last probe.</summary>
    public bool AgentAnswers { get; init; }

    /// <summary>True when the node's PostgreSQL responded to the last probe.</summary>
    public bool PostgresAnswers { get; init; }

    /// <summary>The duration of the last probe in milliseconds.</summary>
    public double LatencyMs { get; init; }

    /// <summary>The finding of the last probe.</summary>
    public string Evidence { get; init; } = "";

    /// <inheritdoc/>
    public override string ToString() => $"{Observer}: {(Healthy ? "healthy" : "not healthy")}";
}
