namespace PgCluster.Engine.Cluster;

/// <summary>What an agent sees of Pacemaker at one moment; part of its report.</summary>
internal sealed record PacemakerReport : IManagerReport
{
    /// <summary>Why Pacemaker could not be asked, or is not to be believed; null when neither.</summary>
    public string? Error { get; init; }

    /// <summary>Whether the partition of this node may decide anything.</summary>
    public bool HasQuorum { get; init; }

    /// <summary>Whether Pacemaker leaves all resources alone.</summary>
    public bool InMaintenance { get; init; }

    /// <summary>Whether a node that is lost is fenced before its resources start elsewhere.</summary>
    public bool Fences { get; init; }

    /// <summary>What a side without quorum does with its resources: stop, demote, freeze, ignore, suicide.</summary>
    public string QuorumPolicy { get; init; } = "stop";

    /// <summary>The primitive that is PostgreSQL; empty when that is not known.</summary>
    public string Resource { get; init; } = "";

    /// <summary>The clone around it: what is moved; empty when that is not known.</summary>
    public string Group { get; init; } = "";

    /// <summary>The node that Pacemaker has as the primary; null when none.</summary>
    public string? Primary { get; init; }

    /// <summary>Whether commits are to wait for a standby, so that there should be one that Pacemaker may promote.</summary>
    public bool IsSynchronous { get; init; }

    /// <summary>The node that Pacemaker may promote; null when none.</summary>
    public string? Synchronous { get; init; }

    /// <summary>The nodes in Pacemaker's order; none when the roles are not known.</summary>
    public IReadOnlyList<PacemakerMember> Members { get; init; } = [];

    /// <summary>Ids of the constraints that moving PostgreSQL by hand has left.</summary>
    public IReadOnlyList<string> Moves { get; init; } = [];

    /// <summary>The constraints that moving something else by hand has left.</summary>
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
/// <param name="InStandby">Whether it was told to run nothing.</param>
/// <param name="Role">What Pacemaker has its server for.</param>
/// <param name="SyncState">How its server takes part in synchronous replication, as Pacemaker has it.</param>
/// <param name="Failures">How often its server failed, by what it did.</param>
/// <param name="Evidence">What this is judged by, in the words of the resource agent.</param>
internal sealed record PacemakerMember(
    string Name, bool IsOnline, bool InStandby, NodeRole Role, SyncState SyncState, IReadOnlyDictionary<string, int> Failures,
    string Evidence)
{
    /// <summary>The condition its server is in, as Pacemaker has it.</summary>
    public NodeState State { get; init; }
}

/// <summary>Where a resource has to be, or must not be.</summary>
/// <param name="Id">Its id.</param>
/// <param name="Resource">What it is about.</param>
internal sealed record CibConstraint(string Id, string Resource);
