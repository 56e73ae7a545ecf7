namespace PgCluster;

/// <summary>One PostgreSQL server of a cluster and what its agent says of it.</summary>
public sealed record ClusterNode
{
    /// <summary>The cluster's name.</summary>
    public required string Cluster { get; init; }

    /// <summary>The node's name.</summary>
    public required string Name { get; init; }

    /// <summary>Host name or address of its PostgreSQL.</summary>
    public required string Host { get; init; }

    /// <summary>TCP port of its PostgreSQL.</summary>
    public required int Port { get; init; }

    /// <summary>Primary or standby.</summary>
    public NodeRole Role { get; init; }

    /// <summary>How it takes part in synchronous replication, as its primary says.</summary>
    public SyncState SyncState { get; init; }

    /// <summary>The condition it is in.</summary>
    public NodeState State { get; init; }

    /// <summary>Timeline of its latest write or received record; 0 when unknown.</summary>
    public int Timeline { get; init; }

    /// <summary>Where a primary writes, or what a standby has received; text form, null when unknown.</summary>
    public string? Lsn { get; init; }

    /// <summary>What a standby has replayed; text form, null on a primary.</summary>
    public string? ReplayLsn { get; init; }

    /// <summary>Bytes of WAL the primary has written and this standby has not replayed; null when unknown.</summary>
    public long? LagBytes { get; init; }

    /// <summary>Seconds that replay is behind the primary, 0 when caught up; null when unknown.</summary>
    public double? LagSeconds { get; init; }

    /// <summary>The node this standby streams from; null when none or unknown.</summary>
    public string? Upstream { get; init; }

    /// <summary>Rack, zone or site; nodes of one domain may fail together.</summary>
    public string FailureDomain { get; init => field = value?.Trim() ?? ""; } = "";

    /// <summary>Preference among equals; higher is taken first.</summary>
    public int Weight { get; init; }

    /// <summary>True when this node must never be promoted.</summary>
    public bool NoFailover { get; init; }

    /// <summary>
    /// Where the cluster's word on failure domain, weight and no_failover is another than that of the configuration file this was asked by,
    /// file and cluster, for example weight: 0 -> 10. The cluster's counts, everywhere.
    /// </summary>
    public IReadOnlyList<string> Overrides { get; init => field = Indexable.Of(value); } = [];

    /// <summary>Who has taken the node out of service, until when and why, in words; null while it is in service.</summary>
    public string? Suspended { get; init; }

    /// <summary>True when settings wait for a restart of its PostgreSQL.</summary>
    public bool PendingRestart => PendingSettings.Count > 0;

    /// <summary>The settings that wait for a restart, each with its value now and then, for example max_connections: 100 -> 200.</summary>
    public IReadOnlyList<string> PendingSettings { get; init => field = Indexable.Of(value); } = [];

    /// <summary>PostgreSQL's server_version, for example 15.18; null when unknown.</summary>
    public string? ServerVersion { get; init; }

    /// <summary>The system identifier of its data directory; null when unknown.</summary>
    public string? SystemIdentifier { get; init; }

    /// <summary>host:port of its agent.</summary>
    public string Agent { get; init; } = "";

    /// <summary>Version of its agent; null when unknown.</summary>
    public string? AgentVersion { get; init; }

    /// <summary>The start, rewind or base backup that its agent is running; null when there is none.</summary>
    public NodeJob? Job { get; init; }

    /// <summary>What the state was concluded from, in words.</summary>
    public string Evidence { get; init; } = "";
}

/// <summary>What a PostgreSQL server is in its cluster.</summary>
public enum NodeRole
{
    /// <summary>Not known: the server or its agent does not answer.</summary>
    Unknown = 0,

    /// <summary>Takes writes: not in recovery.</summary>
    Primary,

    /// <summary>In recovery: replays what the primary wrote.</summary>
    Standby,
}

/// <summary>The condition of a node as far as this observer can tell.</summary>
public enum NodeState
{
    /// <summary>Nothing is known.</summary>
    Unknown = 0,

    /// <summary>Accepts connections and, as a standby, streams.</summary>
    Running,

    /// <summary>Starting up or shutting down: refuses connections for now.</summary>
    Starting,

    /// <summary>A standby that accepts connections but does not stream.</summary>
    NotStreaming,

    /// <summary>The server is not running and was shut down cleanly.</summary>
    Stopped,

    /// <summary>The server is not running and was not shut down cleanly.</summary>
    Crashed,

    /// <summary>The node's history has left the cluster's: it cannot follow without repair.</summary>
    NeedsRepair,

    /// <summary>The node's agent does not answer.</summary>
    Unreachable,

    /// <summary>The node's server belongs to another cluster: its agent leaves it alone.</summary>
    Foreign,
}

/// <summary>How a standby takes part in synchronous replication: pg_stat_replication.sync_state of the primary.</summary>
public enum SyncState
{
    /// <summary>Not streaming from the primary, or the primary itself.</summary>
    None = 0,

    /// <summary>Asynchronous: commits do not wait for it.</summary>
    Async,

    /// <summary>Asynchronous now, synchronous when one before it in the list leaves.</summary>
    Potential,

    /// <summary>Synchronous: commits wait for it.</summary>
    Sync,

    /// <summary>A candidate of a quorum (ANY k): commits wait for k of these.</summary>
    Quorum,
}
