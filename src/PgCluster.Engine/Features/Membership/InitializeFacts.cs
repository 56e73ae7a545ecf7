namespace PgCluster.Engine.Features.Membership;

/// <summary>The inputs of the plan that adopts or creates a cluster.</summary>
internal sealed record InitializeFacts
{
    public required ClusterConfig Config { get; init; }

    public required StoreHealth Store { get; init; }

    /// <summary>Every configured node.</summary>
    public required IReadOnlyList<SurveyedNode> Nodes { get; init; }

    /// <summary>The cluster's system identifier as recorded in etcd; null when none is recorded.</summary>
    public ClusterRecord? Identity { get; init; }

    /// <inheritdoc cref="InheritedOptions.CopiedSlots"/>
    public IReadOnlyList<string> CopiedSlots { get; init; } = [];

    /// <summary>The etcd revision at which <see cref="Identity"/> was written; 0 when there is none.</summary>
    public long IdentityRevision { get; init; }

    /// <summary>True while automatic failover is suspended. The agents then take no base backups.</summary>
    public bool Suspended { get; init; }

    /// <summary>Null when there is no leader.</summary>
    public LeaderRecord? Leader { get; init; }

    /// <summary>Null when the cluster has never had a leader.</summary>
    public LastLeader? LastLeader { get; init; }
}

/// <summary>A node with its agent's survey.</summary>
/// <param name="Survey">Null when the agent does not respond.</param>
/// <param name="Error">Why the survey is missing.</param>
internal sealed record SurveyedNode(NodeConfig Node, NodeSurvey? Survey, string Error)
{
    public string Name => Node.Name;
}
