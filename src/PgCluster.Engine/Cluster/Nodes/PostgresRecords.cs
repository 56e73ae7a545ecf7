using System.Text.Json.Serialization;

namespace PgCluster.Engine.Cluster;

/// <summary>What a data directory holds.</summary>
internal enum DataDirectoryState
{
    /// <summary>Not checked, or unreadable.</summary>
    Unknown = 0,

    /// <summary>The directory is missing or empty.</summary>
    Empty,

    /// <summary>A database cluster.</summary>
    Cluster,

    /// <summary>Files, but no database cluster.</summary>
    Other,
}

/// <summary>Everything an agent sees of its server at one moment.</summary>
internal sealed partial record PostgresStatus
{
    public required NodeState State { get; init; }

    /// <summary>Primary or standby; read from the data directory when the server is down.</summary>
    public NodeRole Role { get; init; }

    /// <summary>Process id of the postmaster; 0 when it does not run.</summary>
    public int PostmasterPid { get; init; }

    /// <summary>The <see cref="ClusterRecord.Incarnation"/> of its data, which the agent adds to its reports; null when unknown.</summary>
    public int? Incarnation { get; init; }

    /// <summary>Timeline written or received; from pg_control when down; 0 when unknown.</summary>
    public int Timeline { get; init; }

    /// <summary>The latest entries of that timeline's history, oldest first; null when unknown, as from an agent before 0.4.0.</summary>
    public IReadOnlyList<TimelineSwitch>? Ancestors { get; init; }

    /// <summary>The timeline that a streaming standby has on its disk, if that is later than the one it receives; otherwise null.</summary>
    public LaterTimeline? TimelineOnDisk { get; init; }

    /// <summary>Write position of a primary, receive position of a standby; the latest checkpoint when down.</summary>
    public Lsn? Lsn { get; init; }

    /// <summary>Flush position of a running primary. WAL before it survives a crash.</summary>
    public Lsn? FlushLsn { get; init; }

    /// <summary>True when the server answers the agent with an error, such as a refused login: it may be serving other clients.</summary>
    public bool RefusesAgent { get; init; }

    /// <summary>Why a new login fails; null when it succeeds.</summary>
    public LoginFault? LoginFault { get; init; }

    /// <summary>The evidence that no client can start a session; null when there is none.</summary>
    [JsonIgnore]
    public string? SessionFault => LoginFault is { AffectsAll: true } fault ? $"PostgreSQL cannot start sessions: {fault.Error}" : null;

    /// <summary>True when the agent finds no postmaster, but the node's port accepts connections.</summary>
    public bool PortTaken { get; init; }

    /// <summary>True when no server runs, whatever the data directory contains.</summary>
    [JsonIgnore]
    public bool IsDown =>
        this is { State: NodeState.Stopped or NodeState.Crashed } or { State: NodeState.Unknown, PostmasterPid: 0, PortTaken: false };

    /// <summary>True when the data directory has no database cluster, even if a server still runs on it.</summary>
    [JsonIgnore]
    public bool HasLostData => Data is DataDirectoryState.Empty or DataDirectoryState.Other;

    /// <summary>True while the postmaster is shutting down.</summary>
    public bool ShuttingDown { get; init; }

    /// <summary>True while the data directory has recovery.signal and no standby.signal: an operator is restoring it.</summary>
    public bool Restoring { get; init; }

    /// <summary>
    /// True for a former primary whose standby.signal only keeps other programs from starting it as a primary. Its role stays
    /// <see cref="NodeRole.Primary"/>, and its state is <see cref="NodeState.Starting"/> while it runs.
    /// </summary>
    public bool Deposed { get; init; }

    /// <summary>True for a stopped server whose rewind was interrupted. It cannot be started before another one has finished.</summary>
    public bool HalfRewound { get; init; }

    /// <summary>True for a standby that was restored from a backup, and has not yet replayed the WAL since that backup.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsUnprovenCopy { get; init; }

    /// <summary>
    /// True for a standby with <see cref="IsUnprovenCopy"/> that has crashed. A WAL record after the backup may crash it at every start.
    /// </summary>
    [JsonIgnore]
    public bool IsFailedCopy => this is { IsUnprovenCopy: true, Role: NodeRole.Standby, State: NodeState.Crashed };

    /// <summary>Replay position of a standby.</summary>
    public Lsn? ReplayLsn { get; init; }

    /// <summary>
    /// The time of the last commit that a standby has replayed, by its primary's clock, or that of its checkpoint if it has replayed none
    /// since its start. It has every commit that was acknowledged earlier. Null from an agent of version 0.4.0.
    /// </summary>
    public DateTimeOffset? LastCommitAt { get; init; }

    /// <summary>
    /// Seconds that a standby's replay is behind; null on a primary and when unknown. A probe knows only the age of the last replayed
    /// commit while received WAL is outstanding; the agent's answers over gRPC and HTTP add what <see cref="Engine.Operations.StandbyLag"/>
    /// measures.
    /// </summary>
    public double? ReplayLagSeconds { get; init; }

    /// <summary>host:port a standby streams from; null when it does not.</summary>
    public string? UpstreamAddress { get; init; }

    /// <summary>primary_slot_name: the slot a standby streams through; empty for none, null when unknown.</summary>
    public string? UpstreamSlot { get; init; }

    /// <summary>True when replay is paused.</summary>
    public bool ReplayPaused { get; init; }

    /// <summary>recovery_min_apply_delay in milliseconds.</summary>
    public int ApplyDelayMs { get; init; }

    /// <summary>
    /// True for a delayed standby that has lost its connection. PostgreSQL reconnects only when it has replayed the WAL that it has, which
    /// takes up to the delay.
    /// </summary>
    [JsonIgnore]
    public bool IsReplayingDelayed => this is { State: NodeState.NotStreaming, ApplyDelayMs: > 0 } && ReplayLsn < Lsn;

    /// <summary>True if the server needs nothing more. Waiting for a delayed standby to stream could take hours.</summary>
    [JsonIgnore]
    internal bool RunsAsIntended => State == NodeState.Running || IsReplayingDelayed;

    /// <summary>server_version; from PG_VERSION when down.</summary>
    public string? ServerVersion { get; init; }

    public DataDirectoryState Data { get; init; }

    /// <summary>System identifier of the data directory.</summary>
    public string? SystemIdentifier { get; init; }

    /// <summary>synchronous_standby_names as this server has it.</summary>
    public string SynchronousStandbyNames { get; init; } = "";

    /// <summary>The rows of pg_stat_replication.</summary>
    public IReadOnlyList<ReplicationPeer> Standbys { get; init; } = [];

    /// <summary>Replication slots of this server.</summary>
    public IReadOnlyList<ReplicationSlot> Slots { get; init; } = [];

    /// <summary>The settings for the failover of logical slots, except those that the server's version lacks.</summary>
    public IReadOnlyDictionary<string, string> ReplicationSettings { get; init; } = new Dictionary<string, string>();

    /// <summary>Databases whose collation version differs from this host's. Their indexes may be corrupt here.</summary>
    public IReadOnlyList<string> OtherCollations { get; init; } = [];

    /// <summary>max_slot_wal_keep_size in MiB; -1 when slots may keep WAL until the disk is full, null when unknown.</summary>
    public int? SlotWalKeepMegabytes { get; init; }

    /// <summary>Settings that were changed and wait for a restart (pg_settings.pending_restart), and a replaced program.</summary>
    public IReadOnlyList<PendingSetting> PendingSettings { get; init; } = [];

    /// <summary>
    /// The settings that a standby must have at least as large as its primary, else it stops replaying: see
    /// <see cref="Engine.Replication.RestartRule"/>.
    /// </summary>
    public IReadOnlyDictionary<string, long> HotStandbyLimits { get; init; } = new Dictionary<string, long>();

    /// <summary>Why the agent could not reinitialize this node; null if no reason is known.</summary>
    public string? CopyObstacle { get; init; }

    /// <summary>WAL segments that wait for archive_command; 0 when archiving is off.</summary>
    public int ArchiveBacklog { get; init; }

    /// <summary>archive_mode is on and the last attempt failed.</summary>
    public bool ArchiverFailing { get; init; }

    /// <summary>Seconds for which the oldest WAL segment has waited for the archiver; null when none waits.</summary>
    public double? ArchiveWaitSeconds { get; init; }

    /// <summary>
    /// Why this server may acknowledge a commit that none of its synchronous standbys has flushed, one clause for each cause. Null when
    /// that is unknown.
    /// </summary>
    public IReadOnlyList<string>? DurabilityGaps { get; init; }

    /// <summary>The evidence for the state.</summary>
    public string Evidence { get; init; } = "";

    /// <summary>
    /// The status with which the server would vote in an election. A standby stops its WAL receiver before it votes, and then reports the
    /// timeline on its disk instead of the one that it was receiving.
    /// </summary>
    public PostgresStatus AsVote() =>
        TimelineOnDisk is { } disk ? this with { Timeline = disk.Timeline, Ancestors = disk.Ancestors, TimelineOnDisk = null } : this;
}

/// <param name="Ancestors">See <see cref="PostgresStatus.Ancestors"/>.</param>
internal sealed record LaterTimeline(int Timeline, IReadOnlyList<TimelineSwitch>? Ancestors);

/// <summary>The failure of the agent's latest logins.</summary>
/// <param name="AffectsAll">False if the server is only full or slow, or rejects only the agent.</param>
internal sealed record LoginFault(string Error, bool AffectsAll);

/// <summary>A row of pg_stat_replication.</summary>
/// <param name="Name">application_name: the standby node's name.</param>
/// <param name="State">streaming, catchup, startup, backup.</param>
/// <param name="SyncState">Its part in synchronous replication.</param>
/// <param name="FlushLsn">Flushed by the standby.</param>
/// <param name="ReplayLsn">Replayed by the standby.</param>
internal sealed record ReplicationPeer(string Name, string State, SyncState SyncState, Lsn? SentLsn, Lsn? FlushLsn, Lsn? ReplayLsn);

/// <summary>A setting that waits for a restart.</summary>
/// <param name="Value">Its value now.</param>
/// <param name="NewValue">Its value after the restart, as it is written in the configuration; null when the server did not say.</param>
internal sealed record PendingSetting(string Name, string Value, string? NewValue)
{
    /// <summary>The name under which a server program that was replaced on disk is listed; the values are versions.</summary>
    public const string Program = "server program";
}
