namespace PgCluster.Engine.Ports;

/// <summary>
/// The controller of one pooler: the agent or proxy that holds its pauses. Methods throw <see cref="PgClusterException"/> with
/// <see cref="Reason.PoolerUnreachable"/>, <see cref="Reason.PauseTimeout"/>, or <see cref="Reason.LockHeld"/> if the pooler is paused
/// under another lease.
/// </summary>
internal interface IPoolerAgent
{
    /// <summary>The pooler's current state, as its controller sees it.</summary>
    Task<PoolerInfo> GetAsync(CancellationToken cancellationToken);

    /// <summary>See <see cref="IPoolerConsole.ShowBusyServersAsync"/>. An older controller does not support it.</summary>
    Task<IReadOnlyList<BusyServer>> GetBusyServersAsync(CancellationToken cancellationToken);

    /// <summary>The clients that are using a server connection. An older controller does not support it.</summary>
    Task<IReadOnlyList<LinkedClient>> GetLinkedClientsAsync(CancellationToken cancellationToken);

    /// <summary>Pauses it under a lease.</summary>
    /// <param name="leaseId">The token. The caller chooses it, so that the pause can be undone even if the response is lost.</param>
    /// <param name="holder">A description of the caller.</param>
    /// <param name="timeout">How long it may take to reach the paused state.</param>
    /// <param name="expiry">The time after which the controller always resumes, counted from its receipt of the request.</param>
    /// <param name="cancellationToken">Cancels the wait for the response.</param>
    Task<PauseLease> PauseAsync(string leaseId, string holder, TimeSpan timeout, TimeSpan expiry, CancellationToken cancellationToken);

    /// <summary>
    /// Exercises the path of a pause on both sides, without pausing. A pause within the next minute then waits neither for a connection and
    /// login nor for code that runs for the first time.
    /// </summary>
    Task PreparePauseAsync(CancellationToken cancellationToken);

    /// <summary>Ends the pause with <paramref name="leaseId"/>, or any pause if it is null. Returns true if there was one.</summary>
    Task<bool> ResumeAsync(string? leaseId, CancellationToken cancellationToken);

    /// <summary>Like <see cref="ResumeAsync"/>, and refuses later pauses with this id with <see cref="Reason.Cancelled"/>.</summary>
    Task<bool> FinishAsync(string leaseId, CancellationToken cancellationToken);

    /// <summary>
    /// Waits until the pooler confirms that its databases point to the target. Returns false if its controller cannot check that; the
    /// pooler may then still point elsewhere.
    /// </summary>
    /// <param name="endsPause">
    /// The id of a pause that the controller then ends, which saves the clients a round trip. The caller must still resume: only that
    /// reports a failure, and an older controller ignores the id.
    /// </param>
    Task<bool> ConfirmTargetAsync(PoolerTarget target, string? endsPause, CancellationToken cancellationToken);

    /// <summary>
    /// Called after the primary has failed. After a short delay, drops the server connections that still wait for a server other than
    /// <paramref name="target"/>, and their clients, which would otherwise wait until TCP times out. Returns the number of server
    /// connections dropped. If there are none, no client is affected.
    /// </summary>
    Task<int> DropStraysAsync(PoolerTarget target, CancellationToken cancellationToken);

    /// <summary>Restarts PgBouncer, with a new process inheriting the connections.</summary>
    /// <param name="mayDrop">Whether clients that cannot be transferred may be disconnected.</param>
    /// <param name="planOnly">True for a dry run, which changes nothing.</param>
    /// <param name="cancellationToken">Cancels the wait for the response, not the restart.</param>
    /// <exception cref="PgClusterException">
    /// <see cref="Reason.PreflightFailed"/> and others: the restart was refused. <see cref="Reason.RolledBack"/>: the old process keeps
    /// running. <see cref="Reason.NeedsOperator"/>.
    /// </exception>
    Task<PoolerRestart> RestartAsync(bool mayDrop, bool planOnly, CancellationToken cancellationToken);
}
