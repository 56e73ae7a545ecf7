namespace PgCluster;

/// <summary>Where a switchover stands.</summary>
public sealed record SwitchoverStatus
{
    /// <summary>libpq URI of the database the application came from, without a password.</summary>
    public required string SourceUri { get; init; }

    /// <summary>libpq URI of the database it goes to, without a password.</summary>
    public required string TargetUri { get; init; }

    /// <summary>What the nodes have agreed on, by the message log.</summary>
    public SwitchoverState State { get; init; }

    /// <summary>What the source says of itself.</summary>
    public SwitchoverPointer SourcePointer { get; init; }

    /// <summary>What the target says of itself.</summary>
    public SwitchoverPointer TargetPointer { get; init; }

    /// <summary>The database that takes writes, as host:port/database.</summary>
    public required string InCharge { get; init; }

    /// <summary>The last run; null before the first.</summary>
    public Guid? RunId { get; init; }

    /// <summary>Its engine; before the first run the one that was asked for.</summary>
    public SwitchoverEngine Engine { get; init; }

    /// <summary>True when the other database follows the one in charge, so that Start-PgSwitchover -Rollback can go back.</summary>
    public bool WayBack { get; init; }

    /// <summary>Changes that the other database lacks: bytes of WAL or rows of the change log; null when nothing flows.</summary>
    public long? Lag { get; init; }

    /// <summary>The node that leads; null when none does.</summary>
    public Guid? Leader { get; init; }

    /// <summary>What the leader said last.</summary>
    public string LastStatus { get; init; } = "";

    /// <summary>Why the last run was called off; empty when it was not.</summary>
    public string LastError { get; init; } = "";

    /// <summary>How far the copy is; null when none runs.</summary>
    public SwitchoverProgress? Progress { get; init; }

    /// <summary>PostgreSQL version of the source.</summary>
    public string SourceVersion { get; init; } = "";

    /// <summary>PostgreSQL version of the target.</summary>
    public string TargetVersion { get; init; } = "";

    /// <summary>The application's nodes and whoever else is connected.</summary>
    public IReadOnlyList<SwitchoverNodeStatus> Nodes { get; init => field = Indexable.Of(value); } = [];

    /// <summary>What New-PgSwitchover was told; the URIs without passwords.</summary>
    public required SwitchoverOptions Options { get; init; }
}

/// <summary>Where a switchover stands, as one participant sees it from the message log.</summary>
public enum SwitchoverState
{
    /// <summary>Not agreed on: nobody heard of a reset yet, or a run was cancelled. Needs a reset.</summary>
    Unknown = 0,

    /// <summary>The participants are being counted anew.</summary>
    Resetting,

    /// <summary>Ready to be executed.</summary>
    Idle,

    /// <summary>The leader copies while the application works on.</summary>
    Syncing,

    /// <summary>The participants pause their application.</summary>
    Pausing,

    /// <summary>All are paused; the leader stops the world and flips the pointer.</summary>
    Executing,

    /// <summary>The application works on the next database.</summary>
    Done,
}

/// <summary>What a database says about itself: current_state of its row in pgcluster_switchover.state.</summary>
public enum SwitchoverPointer
{
    /// <summary>In charge; no switchover runs. "idle" in the database.</summary>
    Idle = 0,

    /// <summary>In charge; its changes are being followed. "in_progress" in the database.</summary>
    InProgress,

    /// <summary>Not in charge any more: the next database is. "use_next_db" in the database.</summary>
    UseNextDb,
}

/// <summary>How far a copy is.</summary>
/// <param name="Tables">Tables to copy.</param>
/// <param name="TablesDone">Tables copied.</param>
/// <param name="Rows">Rows copied.</param>
/// <param name="RowsExpected">Rows to copy, by the source's statistics: an estimate.</param>
/// <param name="Bytes">Bytes sent.</param>
/// <param name="BytesExpected">Bytes to send, by the size of the source's tables: an estimate.</param>
/// <param name="ElapsedSeconds">Seconds since the copy began.</param>
/// <param name="RemainingSeconds">Seconds left at the speed so far; null before there is one.</param>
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
