namespace PgCluster.Engine.Configuration;

/// <summary>How the observers probe the nodes and vote on their health. See also <see cref="TimeoutRules"/>.</summary>
internal sealed record HealthConfig
{
    /// <summary>The interval between an observer's reports. While all nodes are healthy, it probes only for every second report.</summary>
    public TimeSpan Interval { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>Timeout of one probe of all nodes.</summary>
    public TimeSpan ProbeTimeout { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>How long a successful probe counts as a vote that the node is healthy.</summary>
    public TimeSpan FailoverTimeout { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>How long an observer keeps its vote after its last probe. It is the length of its lease.</summary>
    public TimeSpan ObserverTimeout { get; init; } = TimeSpan.FromSeconds(60);

    /// <summary>How many of the observers have to agree that a node is healthy.</summary>
    public QuorumRule Quorum { get; init; } = QuorumRule.StrictMajority;
}
