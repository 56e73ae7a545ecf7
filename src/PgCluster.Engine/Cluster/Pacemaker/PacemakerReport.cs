namespace PgCluster.Engine.Cluster;

/// <summary>What an agent sees of Pacemaker at one moment; part of its report.</summary>
internal sealed record PacemakerReport : IManagerReport
{
    /// <summary>Why Pacemaker's state is unavailable or unreliable; otherwise null.</summary>
    public string? Error { get; init; }

    /// <summary>Whether this node's partition has quorum.</summary>
    public bool HasQuorum { get; init; }

    /// <summary>Whether Pacemaker is in maintenance mode.</summary>
    public bool InMaintenance { get; init; }

    /// <summary>Whether a node that is lost is fenced before its resources start elsewhere.</summary>
    public bool Fences { get; init; }

    /// <summary>no-quorum-policy: stop, demote, freeze, ignore or suicide.</summary>
    public string QuorumPolicy { get; init; } = "stop";

    /// <summary>The PostgreSQL primitive; empty when unknown.</summary>
    public string Resource { get; init; } = "";

    /// <summary>The clone resource that contains the primitive, and that a failover moves; empty when unknown.</summary>
    public string Group { get; init; } = "";

    /// <summary>The node that Pacemaker has as the primary; null when none.</summary>
    public string? Primary { get; init; }

    /// <summary>Whether replication is synchronous, in which case Pacemaker should have a standby to promote.</summary>
    public bool IsSynchronous { get; init; }

    /// <summary>The node that Pacemaker may promote; null when none.</summary>
    public string? Synchronous { get; init; }

    /// <summary>The nodes in Pacemaker's order; none when the roles are not known.</summary>
    public IReadOnlyList<PacemakerMember> Members { get; init; } = [];

    /// <summary>Ids of the constraints left by manual moves of PostgreSQL.</summary>
    public IReadOnlyList<string> Moves { get; init; } = [];

    /// <summary>The constraints left by manual moves of other resources.</summary>
    public IReadOnlyList<CibConstraint> OtherMoves { get; init; } = [];

    /// <summary>Whether the lock file of an old primary keeps the server of the agent's node from being started.</summary>
    public bool LockFile { get; init; }

    /// <summary>A node by its name; null when Pacemaker does not have it.</summary>
    public PacemakerMember? Of(string node) => Members.FirstOrDefault(m => m.Name == node);

    public (bool Exists, string Evidence)? FindSuccessor() =>
        Error is null && !InMaintenance ? (Synchronous is not null, $"Pacemaker would promote {Synchronous ?? "no standby"}") : null;

    public string Describe(string node) => $"Pacemaker: {Error ?? Of(node)?.Evidence ?? "this node is not in its configuration"}";
}

/// <summary>A node in a <see cref="PacemakerReport"/>.</summary>
/// <param name="IsOnline">Whether it is a member now and its controller answers.</param>
/// <param name="InStandby">Whether it is in Pacemaker's standby mode, and runs no resources.</param>
/// <param name="Role">Its server's role according to Pacemaker.</param>
/// <param name="SyncState">Its server's synchronous state according to Pacemaker.</param>
/// <param name="Failures">Its server's fail counts, by operation.</param>
/// <param name="Evidence">The resource agent's values from which the state is derived.</param>
internal sealed record PacemakerMember(
    string Name, bool IsOnline, bool InStandby, NodeRole Role, SyncState SyncState, IReadOnlyDictionary<string, int> Failures,
    string Evidence)
{
    /// <summary>Its server's state according to Pacemaker.</summary>
    public NodeState State { get; init; }
}

/// <summary>A location constraint.</summary>
internal sealed record CibConstraint(string Id, string Resource);
