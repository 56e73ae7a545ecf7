namespace PgCluster.Engine.Switchover;

/// <summary>What a participant is.</summary>
public sealed record SwitchoverNodeOptions
{
    /// <summary>Its id, of this process alone: one that restarts is another.</summary>
    public required Guid Id { get; init; }

    /// <summary>The id inside the current database.</summary>
    public required Guid CurrentDbId { get; init; }

    /// <summary>The id inside the next database.</summary>
    public required Guid NextDbId { get; init; }

    /// <summary>Limits, the same for all.</summary>
    public SwitchoverLimits Limits { get; init; } = new();
}

/// <summary>The row that says which database is in charge, for an operator.</summary>
public interface ISwitchoverControl
{
    /// <summary>What the current database says of itself.</summary>
    Task<SwitchoverPointer> ReadPointerAsync(CancellationToken cancellationToken);

    /// <summary>Waits until no run holds the executor's lock, then takes "in progress" back to idle.</summary>
    /// <exception cref="PgClusterException">
    /// <see cref="Reason.StaleDatabase"/>: the database is not in charge any more; <see cref="Reason.LockHeld"/>: a migration runs;
    /// <see cref="Reason.BlockedBySessions"/>: somebody executes still.
    /// </exception>
    Task EndRunAsync(CancellationToken cancellationToken);
}

/// <summary>What the leader does between the messages.</summary>
public interface ISwitchoverExecutor
{
    /// <summary>Copies and follows, while the application works, until little is left.</summary>
    /// <param name="status">What it is doing, for everybody.</param>
    /// <param name="cancellationToken">The run was cancelled.</param>
    Task SyncAsync(IProgress<string> status, CancellationToken cancellationToken);

    /// <summary>Stops the world, brings over the rest and flips the pointer. All applications are paused.</summary>
    /// <param name="status">What it is doing, for everybody.</param>
    /// <param name="cancellationToken">The run was cancelled. Whether the pointer was flipped stands in the database.</param>
    Task ExecAsync(IProgress<string> status, CancellationToken cancellationToken);
}

/// <summary>The switchover's message log: one total order, without gaps, the same for every reader.</summary>
public interface ISwitchoverLog
{
    /// <summary>The place of the newest message; 0 when there is none.</summary>
    Task<long> GetLastPositionAsync(CancellationToken cancellationToken);

    /// <summary>The place of the newest reset; 0 when there is none. What is known of a switchover follows from there on.</summary>
    Task<long> GetLastResetAsync(CancellationToken cancellationToken);

    /// <summary>
    /// Appends a message. One that is appended already, by its id, is not appended again, so that a lost answer can be asked for again.
    /// </summary>
    Task AppendAsync(SwitchoverMessage message, CancellationToken cancellationToken);

    /// <summary>The messages after a place, in order, at most <see cref="SwitchoverLimits.LogBatch"/> of them.</summary>
    Task<IReadOnlyList<SwitchoverMessage>> ReadAsync(long after, CancellationToken cancellationToken);

    /// <summary>Returns when there may be something new, at the latest after <see cref="SwitchoverLimits.PollInterval"/>.</summary>
    Task WaitAsync(CancellationToken cancellationToken);
}
