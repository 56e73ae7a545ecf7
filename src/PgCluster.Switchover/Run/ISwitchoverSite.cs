namespace PgCluster.Switchover;

/// <summary>
/// The two databases of a run, but for the rows. Each call returns what a report says of it; errors are <see cref="PgClusterException"/>.
/// </summary>
internal interface ISwitchoverSite : IAsyncDisposable
{
    /// <summary>Cancelled when <see cref="FenceAsync"/> no longer keeps anybody from writing.</summary>
    CancellationToken FenceLost { get; }

    /// <summary>Takes the executor's lock for as long as this lives, and marks the source as in progress for this run.</summary>
    Task<string> LockAsync(CancellationToken cancellationToken);

    /// <summary>Marks the source as idle again, unless the pointer was flipped, and gives the lock back.</summary>
    Task<string> UnlockAsync(CancellationToken cancellationToken);

    /// <summary>
    /// Runs a long step, and fails with <see cref="Reason.SchemaChanged"/> when the source's schema is no longer the one the run began
    /// with.
    /// </summary>
    Task<string> WatchAsync(Func<CancellationToken, Task<string>> run, CancellationToken cancellationToken);

    /// <inheritdoc cref="LockWaits.WatchAsync"/>
    Task<string> WatchLocksAsync(
        Func<CancellationToken, Task<string>> work, TimeSpan patience, Action<string?> report, CancellationToken cancellationToken);

    /// <summary>Makes the roles that the target's server lacks.</summary>
    Task<string> CreateMissingRolesAsync(CancellationToken cancellationToken);

    /// <summary>Brings over what has to be there before the rows.</summary>
    Task<string> CopySchemaAsync(CancellationToken cancellationToken);

    /// <summary>Brings over the settings and rights of the database itself.</summary>
    Task<string> CopySettingsAsync(CancellationToken cancellationToken);

    /// <summary>Brings over what is better built after the rows.</summary>
    Task<string> FinishSchemaAsync(CancellationToken cancellationToken);

    /// <summary>Gives the target's planner its statistics, and fills materialized views.</summary>
    Task<string> AnalyzeAsync(CancellationToken cancellationToken);

    /// <summary>Fails with <see cref="Reason.VerificationFailed"/> when the definitions on the target are not the source's.</summary>
    Task<string> CompareAsync(CancellationToken cancellationToken);

    /// <summary>Makes the target's large objects equal to the source's.</summary>
    Task<string> CopyLargeObjectsAsync(CancellationToken cancellationToken);

    /// <summary>Creates the triggers by which the source will refuse writes.</summary>
    Task<string> GuardAsync(CancellationToken cancellationToken);

    /// <summary>
    /// The last work before the write stop: disables the source's subscriptions, unseals the target, and cancels autovacuum.
    /// </summary>
    Task<string> PrepareStopAsync(CancellationToken cancellationToken);

    /// <summary>Undo of <see cref="PrepareStopAsync"/>.</summary>
    Task<string> UndoPrepareStopAsync(CancellationToken cancellationToken);

    /// <summary>
    /// Compares both sides as they were at one moment, for which writers wait while <paramref name="drain"/> brings the last changes over.
    /// </summary>
    /// <param name="drain">Returns when the target has every committed change.</param>
    /// <param name="cancellationToken">Ends it; writers go on.</param>
    Task<string> VerifyAsync(Func<CancellationToken, Task<string>> drain, CancellationToken cancellationToken);

    /// <summary>Keeps everybody from writing on the source.</summary>
    Task<string> FenceAsync(CancellationToken cancellationToken);

    /// <summary>Undo of <see cref="FenceAsync"/>.</summary>
    Task<string> UnfenceAsync(CancellationToken cancellationToken);

    /// <summary>Sets the target's sequences to the source's positions.</summary>
    Task<string> CopySequencesAsync(CancellationToken cancellationToken);

    /// <summary>Lets the target take writes; in a rollback it refuses them until then.</summary>
    Task<string> OpenTargetAsync(CancellationToken cancellationToken);

    /// <summary>Undo of <see cref="OpenTargetAsync"/>: a target that refused writes before does so again. Can be repeated.</summary>
    Task<string> CloseTargetAsync(CancellationToken cancellationToken);

    /// <summary>Flips the pointer and makes the source refuse writes, in the transaction that holds the fence.</summary>
    /// <exception cref="PgClusterException">
    /// <see cref="Reason.PlanStale"/> or <see cref="Reason.SchemaChanged"/>: it was not flipped. Any other reason: it is not known.
    /// </exception>
    Task<string> FlipAsync(CancellationToken cancellationToken);

    /// <summary>After the flip: stops the source's sequences and large objects.</summary>
    Task<string> SealAsync(CancellationToken cancellationToken);
}
