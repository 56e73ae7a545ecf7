namespace PgCluster.Engine.Switchover;

/// <summary>The options of a <see cref="SwitchoverNode"/>.</summary>
public sealed record SwitchoverNodeOptions
{
    /// <summary>The participant's id. Each process needs its own, and a new one after a restart.</summary>
    public required Guid Id { get; init; }

    /// <summary>The id stored in the current database.</summary>
    public required Guid CurrentDbId { get; init; }

    /// <summary>The id stored in the next database.</summary>
    public required Guid NextDbId { get; init; }

    /// <summary>Timeouts and lock numbers. All participants must use the same values.</summary>
    public SwitchoverLimits Limits { get; init; } = new();
}

/// <summary>Access to the move's state in the current database, which records whether that database is active.</summary>
public interface ISwitchoverControl
{
    /// <summary>Reads the state of the current database.</summary>
    Task<SwitchoverPointer> ReadPointerAsync(CancellationToken cancellationToken);

    /// <summary>Waits until no run holds the executor lock, and then changes the state from in progress to idle.</summary>
    /// <exception cref="PgClusterException">
    /// <see cref="Reason.StaleDatabase"/>: the database is no longer active. <see cref="Reason.LockHeld"/>: a schema migration is running.
    /// <see cref="Reason.BlockedBySessions"/>: a run is still active.
    /// </exception>
    Task EndRunAsync(CancellationToken cancellationToken);
}

/// <summary>The work that the coordinator of a run does.</summary>
public interface ISwitchoverExecutor
{
    /// <summary>Copies rows and applies changes while the application runs, until the target has nearly caught up.</summary>
    /// <param name="status">Receives progress texts, which are sent to all participants.</param>
    /// <param name="cancellationToken">Cancelled when the run is cancelled.</param>
    Task SyncAsync(IProgress<string> status, CancellationToken cancellationToken);

    /// <summary>Blocks writes, applies the last changes and commits the cutover. All applications are paused meanwhile.</summary>
    /// <param name="status">Receives progress texts, which are sent to all participants.</param>
    /// <param name="cancellationToken">Cancelled with the run. The database records whether the cutover was committed.</param>
    Task ExecAsync(IProgress<string> status, CancellationToken cancellationToken);
}

/// <summary>The message log of a move. All readers see the messages in the same order, without gaps.</summary>
public interface ISwitchoverLog
{
    /// <summary>Returns the position of the newest message; 0 if there is none.</summary>
    Task<long> GetLastPositionAsync(CancellationToken cancellationToken);

    /// <summary>Returns the position of the newest reset; 0 if there is none. The later messages determine the move's state.</summary>
    Task<long> GetLastResetAsync(CancellationToken cancellationToken);

    /// <summary>
    /// Appends a message, unless the log already has one with the same id. A call whose result was lost can therefore be repeated.
    /// </summary>
    Task AppendAsync(SwitchoverMessage message, CancellationToken cancellationToken);

    /// <summary>Returns the messages after a position, in order, and at most <see cref="SwitchoverLimits.LogBatch"/> of them.</summary>
    Task<IReadOnlyList<SwitchoverMessage>> ReadAsync(long after, CancellationToken cancellationToken);

    /// <summary>Returns when there may be a new message, at the latest after <see cref="SwitchoverLimits.PollInterval"/>.</summary>
    Task WaitAsync(CancellationToken cancellationToken);
}
