namespace PgCluster;

/// <summary>One PostgreSQL server of a cluster, as its agent reports it.</summary>
public sealed record ClusterNode
{
    /// <summary>The cluster's name.</summary>
    public required string Cluster { get; init; }

    /// <summary>The node's name.</summary>
    public required string Name { get; init; }

    /// <summary>The server's host name or address.</summary>
    public required string Host { get; init; }

    /// <summary>The server's TCP port.</summary>
    public required int Port { get; init; }

    /// <summary>Primary or standby.</summary>
    public NodeRole Role { get; init; }

    /// <summary>The standby's sync_state, as the primary reports it.</summary>
    public SyncState SyncState { get; init; }

    /// <summary>The state of the server.</summary>
    public NodeState State { get; init; }

    /// <summary>The timeline of the last WAL record written or received; 0 when unknown.</summary>
    public int Timeline { get; init; }

    /// <summary>The write position of a primary, or the receive position of a standby; null when unknown.</summary>
    public string? Lsn { get; init; }

    /// <summary>The replay position of a standby; null on a primary.</summary>
    public string? ReplayLsn { get; init; }

    /// <summary>Bytes of WAL that the primary has written and this standby has not replayed; null when unknown.</summary>
    public long? LagBytes { get; init; }

    /// <summary>The replay lag in seconds, 0 when caught up; null when unknown.</summary>
    public double? LagSeconds { get; init; }

    /// <summary>The node this standby streams from; null when none or unknown.</summary>
    public string? Upstream { get; init; }

    /// <summary>The node's site.</summary>
    public string Site { get; init => field = value ?? "main"; } = "main";

    /// <summary>True for a node outside the active site. It is neither a synchronous standby nor promoted automatically.</summary>
    public bool IsRemote { get; init; }

    /// <summary>Rack or zone; nodes of one domain may fail together.</summary>
    public string FailureDomain { get; init => field = value?.Trim() ?? ""; } = "";

    /// <summary>The preference among equal candidates. A higher weight is preferred.</summary>
    public int Weight { get; init; }

    /// <summary>True when this node must never be promoted.</summary>
    public bool NoFailover { get; init; }

    /// <summary>True when this node must never be a synchronous standby.</summary>
    public bool NoSync { get; init; }

    /// <summary>The priority as a synchronous standby. A higher priority is preferred.</summary>
    public int SyncPriority { get; init; }

    /// <summary>The nodes that this node prefers to the primary as its upstream; empty unless it is a cascading standby.</summary>
    public IReadOnlyList<string> ReplicateFrom { get; init => field = ValueList.Of(value); } = ValueList.Empty<string>();

    /// <summary>True when other nodes take their base backups from this standby.</summary>
    public bool CloneFrom { get; init; }

    /// <summary>True when this standby serves no load-balanced reads.</summary>
    public bool NoLoadBalance { get; init; }

    /// <summary>The node's labels, each in the form name=value.</summary>
    public IReadOnlyList<string> Tags { get; init => field = ValueList.Of(value); } = ValueList.Empty<string>();

    /// <summary>
    /// The node options in etcd that differ from the caller's configuration file, as file -> etcd, for
    /// example weight: 0 -> 10. The value in etcd applies on every node.
    /// </summary>
    public IReadOnlyList<string> Overrides { get; init => field = ValueList.Of(value); } = ValueList.Empty<string>();

    /// <summary>The user, end time and reason when the node is out of service; otherwise null.</summary>
    public string? Suspended { get; init; }

    /// <summary>True when changed settings need a restart of PostgreSQL.</summary>
    public bool PendingRestart => PendingSettings.Count > 0;

    /// <summary>The settings that need a restart, with the current and the new value, for example max_connections: 100 -> 200.</summary>
    public IReadOnlyList<string> PendingSettings { get; init => field = ValueList.Of(value); } = ValueList.Empty<string>();

    /// <summary>PostgreSQL's server_version, for example 15.18; null when unknown.</summary>
    public string? ServerVersion { get; init; }

    /// <summary>The system identifier of the data directory; null when unknown.</summary>
    public string? SystemIdentifier { get; init; }

    /// <summary>The agent's address as host:port.</summary>
    public string Agent { get; init; } = "";

    /// <summary>The agent's version; null when unknown.</summary>
    public string? AgentVersion { get; init; }

    /// <summary>The start, rewind or base backup that the agent is running; null when there is none.</summary>
    public NodeJob? Job { get; init; }

    /// <summary>The observation on which the state is based.</summary>
    public string Evidence { get; init; } = "";

    /// <summary>CLUSTER/NAME, which the cmdlets accept as a name.</summary>
    public override string ToString() => $"{Cluster}/{Name}";
}

/// <summary>Whether a PostgreSQL server is a primary or a standby.</summary>
public enum NodeRole
{
    /// <summary>The server or its agent does not respond.</summary>
    Unknown = 0,

    /// <summary>The server is not in recovery and accepts writes.</summary>
    Primary,

    /// <summary>The server is in recovery and replays the primary's WAL.</summary>
    Standby,
}

/// <summary>The state of a node, as the caller sees it.</summary>
public enum NodeState
{
    /// <summary>The state could not be determined.</summary>
    Unknown = 0,

    /// <summary>The server accepts connections. A standby is also streaming.</summary>
    Running,

    /// <summary>The server is starting up or shutting down, and refuses connections.</summary>
    Starting,

    /// <summary>A standby that accepts connections but does not stream.</summary>
    NotStreaming,

    /// <summary>The server is not running and was shut down cleanly.</summary>
    Stopped,

    /// <summary>The server is not running and was not shut down cleanly.</summary>
    Crashed,

    /// <summary>The node cannot replicate from the primary until it is repaired, for example because its WAL has diverged.</summary>
    NeedsRepair,

    /// <summary>The node's agent does not respond.</summary>
    Unreachable,

    /// <summary>The server belongs to another cluster. The agent does not manage it.</summary>
    Foreign,
}

/// <summary>A standby's sync_state in pg_stat_replication on the primary.</summary>
public enum SyncState
{
    /// <summary>The node is the primary, or does not stream from it.</summary>
    None = 0,

    /// <summary>An asynchronous standby.</summary>
    Async,

    /// <summary>An asynchronous standby that becomes synchronous when one with a higher priority fails.</summary>
    Potential,

    /// <summary>A synchronous standby.</summary>
    Sync,

    /// <summary>A standby in a quorum (ANY k). Commits wait for k of these standbys.</summary>
    Quorum,
}
