namespace PgCluster.Engine.Cluster;

/// <summary>What an agent reports about an external cluster manager.</summary>
internal interface IManagerReport
{
    /// <summary>The node that the manager has as the primary; null when none.</summary>
    string? Primary { get; }

    /// <summary>The replication slots that the manager maintains on the standbys.</summary>
    IReadOnlyCollection<string> Slots => [];

    /// <summary>When the node's server was started; null when that is unknown.</summary>
    DateTimeOffset? StartedAt => null;

    /// <summary>Whether the manager has a standby to promote; null when that is unknown, or automatic failover is suspended.</summary>
    (bool Exists, string Evidence)? FindSuccessor();

    /// <summary>The manager's view of one node, as evidence.</summary>
    string Describe(string node);
}
