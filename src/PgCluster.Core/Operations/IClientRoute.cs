namespace PgCluster.Core.Operations;

/// <summary>
/// The path from clients to their database, which a database move redirects without client errors. The order is: prepare, stop, commit the
/// cutover in the source database, switch, release. Each method returns the step's detail text for the report and throws
/// <see cref="PgClusterException"/> on failure. Disposing releases the route if necessary.
/// </summary>
internal interface IClientRoute : IAsyncDisposable
{
    /// <summary>
    /// Cancelled when the guarantee of <see cref="StopAsync"/> no longer holds. A cutover that is not committed by then must not be
    /// attempted.
    /// </summary>
    CancellationToken StopLost => CancellationToken.None;

    /// <summary>
    /// Announces the move, locks the route against other changes, and verifies that every pooler or client on it can be redirected. Clients
    /// are not affected.
    /// </summary>
    Task<string> PrepareAsync(CancellationToken cancellationToken);

    /// <summary>Returns when no client can write through this route. Clients wait instead of failing.</summary>
    Task<string> StopAsync(CancellationToken cancellationToken);

    /// <summary>Points the route to the target. Call it only after the cutover. It may be retried after a failure.</summary>
    Task<string> SwitchAsync(CancellationToken cancellationToken);

    /// <summary>
    /// Resumes the clients, wherever the route points now, and unlocks the route. Before <see cref="SwitchAsync"/> this is the undo: it
    /// withdraws the announcement, so the cutover must not be committed afterwards.
    /// </summary>
    Task<string> ReleaseAsync(CancellationToken cancellationToken);
}
