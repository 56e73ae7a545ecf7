namespace PgCluster;

/// <summary>The health observers, the number of votes needed, and the observers that are missing.</summary>
public sealed record QuorumStatus
{
    /// <summary>The cluster's name.</summary>
    public required string Cluster { get; init; }

    /// <summary>How votes are counted (health.quorum).</summary>
    public QuorumRule Rule { get; init; }

    /// <summary>True when enough observers are reporting to declare a node healthy.</summary>
    public bool HasQuorum { get; init; }

    /// <summary>The number of healthy votes that a node needs.</summary>
    public int Needed { get; init; }

    /// <summary>The observers that have a vote: those that probed within health.observer_timeout.</summary>
    public IReadOnlyList<string> Voters { get; init => field = ValueList.Of(value); } = ValueList.Empty<string>();

    /// <summary>The observers that are reporting: those that probed within health.failover_timeout.</summary>
    public IReadOnlyList<string> Present { get; init => field = ValueList.Of(value); } = ValueList.Empty<string>();

    /// <summary>The observers and configured agents that are not reporting.</summary>
    public IReadOnlyList<string> Missing { get; init => field = ValueList.Of(value); } = ValueList.Empty<string>();

    /// <summary>The details of each observer.</summary>
    public IReadOnlyList<QuorumVoter> Observers { get; init => field = ValueList.Of(value); } = ValueList.Empty<QuorumVoter>();

    /// <inheritdoc/>
    public override string ToString() => $"{Cluster}: {(HasQuorum ? "quorum" : "no quorum")}";
}

/// <summary>A health observer: an agent, or a <c>pgcluster observe</c> process.</summary>
public sealed record QuorumVoter
{
    /// <summary>The observer's name. An agent has the name of its node.</summary>
    public required string Name { get; init; }

    /// <summary>True for the agent of a configured node.</summary>
    public bool IsAgent { get; init; }

    /// <summary>True when the observer has probed within health.observer_timeout, and so has a vote.</summary>
    public bool Votes { get; init; }

    /// <summary>True when the observer has probed within health.failover_timeout, and so counts as reporting.</summary>
    public bool Present { get; init; }

    /// <summary>Seconds since the observer last probed any node; null when it has no report.</summary>
    public double? AgeSeconds { get; init; }

    /// <summary>The nodes that it probed successfully within health.failover_timeout.</summary>
    public IReadOnlyList<string> SeesHealthy { get; init => field = ValueList.Of(value); } = ValueList.Empty<string>();

    /// <summary>The reason why the observer is missing; empty when it is reporting.</summary>
    public string Evidence { get; init; } = "";

    /// <inheritdoc/>
    public override string ToString() => Name;
}

/// <summary>How many of the observers have to agree that a node is healthy.</summary>
public enum QuorumRule
{
    /// <summary>More than half of the observers. Two separate groups can never both reach it.</summary>
    StrictMajority = 0,

    /// <summary>At least half of the observers. With two observers, one is enough.</summary>
    HalfOrMore,
}
