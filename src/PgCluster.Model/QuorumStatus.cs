namespace PgCluster;

/// <summary>Who has a vote on the nodes' health, how many are needed, and who is missing.</summary>
public sealed record QuorumStatus
{
    /// <summary>The cluster's name.</summary>
    public required string Cluster { get; init; }

    /// <summary>How votes are counted (health.quorum).</summary>
    public QuorumRule Rule { get; init; }

    /// <summary>True when enough voters speak at present to call any node healthy.</summary>
    public bool HasQuorum { get; init; }

    /// <summary>How many votes make a node healthy.</summary>
    public int Needed { get; init; }

    /// <summary>Names of those who have a vote.</summary>
    public IReadOnlyList<string> Voters { get; init => field = Indexable.Of(value); } = [];

    /// <summary>Names of those of them that speak at present.</summary>
    public IReadOnlyList<string> Present { get; init => field = Indexable.Of(value); } = [];

    /// <summary>Names of voters and of the configuration's agents that do not speak at present.</summary>
    public IReadOnlyList<string> Missing { get; init => field = Indexable.Of(value); } = [];

    /// <summary>Each of them in detail.</summary>
    public IReadOnlyList<QuorumVoter> Observers { get; init => field = Indexable.Of(value); } = [];
}

/// <summary>One who looks at the nodes and writes down what it sees: an agent, or an observer without a PostgreSQL.</summary>
public sealed record QuorumVoter
{
    /// <summary>Its name: an agent has that of its node.</summary>
    public required string Name { get; init; }

    /// <summary>True when it is the agent of a node of the configuration.</summary>
    public bool IsAgent { get; init; }

    /// <summary>True when it has looked within health.observer_timeout, and so counts.</summary>
    public bool Votes { get; init; }

    /// <summary>True when it has looked within health.failover_timeout, and so speaks.</summary>
    public bool Present { get; init; }

    /// <summary>Seconds since it last looked at any node; null when it never did or has no record.</summary>
    public double? AgeSeconds { get; init; }

    /// <summary>The nodes it saw well within health.failover_timeout.</summary>
    public IReadOnlyList<string> SeesHealthy { get; init => field = Indexable.Of(value); } = [];

    /// <summary>What is missing, in words; empty when nothing is.</summary>
    public string Evidence { get; init; } = "";

    /// <inheritdoc/>
    public override string ToString() => Name;
}

/// <summary>How many of the observers have to agree that a node is healthy.</summary>
public enum QuorumRule
{
    /// <summary>More than half of the voters: two groups that have no voter in common can never both have it.</summary>
    StrictMajority = 0,

    /// <summary>At least half of the voters: of two voters one is enough.</summary>
    HalfOrMore,
}
