namespace PgCluster;

/// <summary>The status of a database move.</summary>
public sealed record SwitchoverStatus
{
    /// <summary>The libpq URI of the source database, without a password.</summary>
    public required string SourceUri { get; init; }

    /// <summary>The libpq URI of the target database, without a password.</summary>
    public required string TargetUri { get; init; }

    /// <summary>The state of the participants, according to the message log.</summary>
    public SwitchoverState State { get; init; }

    /// <summary>The move state that is recorded in the source.</summary>
    public SwitchoverPointer SourcePointer { get; init; }

    /// <summary>The move state that is recorded in the target.</summary>
    public SwitchoverPointer TargetPointer { get; init; }

    /// <summary>The active database, which accepts writes, as host:port/database.</summary>
    public required string InCharge { get; init; }

    /// <summary>The id of the last run; null before the first.</summary>
    public Guid? RunId { get; init; }

    /// <summary>The engine of the last run. Before the first run, the requested engine.</summary>
    public SwitchoverEngine Engine { get; init; }

    /// <summary>True while reverse replication runs, so that Start-PgSwitchover -Rollback is possible.</summary>
    public bool WayBack { get; init; }

    /// <summary>The lag of the inactive database, in bytes of WAL or rows of the change log; null when no replication runs.</summary>
    public long? Lag { get; init; }

    /// <summary>The participant that is the leader of the move; null when there is none.</summary>
    public Guid? Leader { get; init; }

    /// <summary>The leader's last status message.</summary>
    public string LastStatus { get; init; } = "";

    /// <summary>The reason why the last run was canceled; empty when it was not.</summary>
    public string LastError { get; init; } = "";

    /// <summary>The progress of the initial copy; null when none is running.</summary>
    public SwitchoverProgress? Progress { get; init; }

    /// <summary>PostgreSQL version of the source.</summary>
    public string SourceVersion { get; init; } = "";

    /// <summary>PostgreSQL version of the target.</summary>
    public string TargetVersion { get; init; } = "";

    /// <summary>The participants and all other connected applications.</summary>
    public IReadOnlyList<SwitchoverNodeStatus> Nodes { get; init => field = ValueList.Of(value); } =
        ValueList.Empty<SwitchoverNodeStatus>();

    /// <summary>The options that were given to New-PgSwitchover. The URIs have no passwords.</summary>
    public required SwitchoverOptions Options { get; init; }

    /// <inheritdoc/>
    public override string ToString() => $"database move: {State}";
}

/// <summary>The state of a database move, as a participant derives it from the message log.</summary>
public enum SwitchoverState
{
    /// <summary>No reset has happened yet, or a run was canceled. A reset is needed.</summary>
    Unknown = 0,

    /// <summary>A reset is discovering the participants.</summary>
    Resetting,

    /// <summary>The move is ready to start.</summary>
    Idle,

    /// <summary>The leader copies data while the application keeps running.</summary>
    Syncing,

    /// <summary>The participants are pausing their applications.</summary>
    Pausing,

    /// <summary>All participants are paused, and the leader performs the cutover.</summary>
    Executing,

    /// <summary>The application uses the next database.</summary>
    Done,
}

/// <summary>The move state of a database: the column current_state in pgcluster_switchover.state.</summary>
public enum SwitchoverPointer
{
    /// <summary>The database is active, and no move is running. Stored as "idle".</summary>
    Idle = 0,

    /// <summary>The database is active, and its changes are being replicated. Stored as "in_progress".</summary>
    InProgress,

    /// <summary>The database is no longer active, and the next database is. Stored as "use_next_db".</summary>
    UseNextDb,
}

/// <summary>The progress of the initial copy.</summary>
/// <param name="Tables">Tables to copy.</param>
/// <param name="TablesDone">Tables copied.</param>
/// <param name="Rows">Rows copied.</param>
/// <param name="RowsExpected">Rows to copy, by the source's statistics: an estimate.</param>
/// <param name="Bytes">Bytes sent.</param>
/// <param name="BytesExpected">Bytes to send, by the size of the source's tables: an estimate.</param>
/// <param name="ElapsedSeconds">Seconds since the copy began.</param>
/// <param name="RemainingSeconds">The estimated seconds left at the average speed; null until a speed is known.</param>
/// <param name="CurrentTable">A table being copied; empty when none.</param>
public sealed record SwitchoverProgress(
    int Tables, int TablesDone, long Rows, long RowsExpected, long Bytes, long BytesExpected, double ElapsedSeconds,
    double? RemainingSeconds, string CurrentTable)
{
    /// <summary>Tables, rows, bytes and the time left, in one line.</summary>
    public override string ToString() => FormattableString.Invariant(
        $"{TablesDone} of {Tables} tables, {Rows:N0} of about {RowsExpected:N0} rows, {Bytes >> 20:N0} of about ")
        + FormattableString.Invariant($"{BytesExpected >> 20:N0} MiB")
        + ((long?)RemainingSeconds is > 0 and var left
            ? FormattableString.Invariant($", {left / 3600}:{left / 60 % 60:00}:{left % 60:00} left")
            : "");
}
