using PgCluster.Engine.Poolers;

namespace PgCluster.Engine.Ports;

/// <summary>
/// The admin console of one PgBouncer. Each call is limited only by its token. Methods throw <see cref="PgClusterException"/> with
/// <see cref="Reason.PoolerUnreachable"/>, or with <see cref="Reason.PauseTimeout"/> if a pause is cancelled.
/// </summary>
internal interface IPoolerConsole : IAsyncDisposable
{
    /// <summary>
    /// Opens and tests the connections that a pause needs, so that the next pause can send its first command immediately. It is cheap if
    /// they are already open, and does nothing while a pause is in progress.
    /// </summary>
    Task PreparePauseAsync(CancellationToken cancellationToken);

    /// <summary>
    /// Pauses every database except the console's own. New queries queue immediately, and the call returns when every server connection is
    /// released. Succeeds if already paused. On cancellation, the pause is lifted before the exception is thrown.
    /// </summary>
    Task PauseAsync(CancellationToken cancellationToken);

    /// <summary>Resumes every database and lifts a global pause, no matter who paused. Succeeds if nothing was paused.</summary>
    Task ResumeAsync(CancellationToken cancellationToken);

    /// <summary>Ends a pause of this controller or its predecessor. A global pause that an operator issued remains.</summary>
    Task EndPauseAsync(CancellationToken cancellationToken);

    /// <summary>
    /// Reloads the configuration file. Returns PgBouncer's error if it loaded only part of the file; otherwise null. Versions before 1.25
    /// report no error, and the lines before an invalid one take effect anyway, so verify the result with <see cref="ShowDatabasesAsync"/>.
    /// </summary>
    Task<string?> ReloadAsync(CancellationToken cancellationToken);

    /// <summary>
    /// SHOW DATABASES, without the entries that follow a standby or point to a fixed server. No other method affects those.
    /// </summary>
    Task<IReadOnlyList<PoolerDatabase>> ShowDatabasesAsync(CancellationToken cancellationToken);

    /// <summary>The entries of SHOW DATABASES that follow a standby.</summary>
    Task<IReadOnlyList<PoolerDatabase>> ShowReadDatabasesAsync(CancellationToken cancellationToken) =>
        Task.FromResult<IReadOnlyList<PoolerDatabase>>([]);

    /// <summary>SHOW CONFIG and the version.</summary>
    Task<PoolerSetup> ShowConfigAsync(CancellationToken cancellationToken);

    /// <summary>SHOW SERVERS: the pooler's connections to servers.</summary>
    Task<IReadOnlyList<PoolerServer>> ShowServersAsync(CancellationToken cancellationToken);

    /// <summary>The server connections that are linked to a client.</summary>
    Task<IReadOnlyList<BusyServer>> ShowBusyServersAsync(CancellationToken cancellationToken);

    /// <summary>
    /// Disconnects only the clients of these server connections (PgBouncer 1.24 and later). Returns the connections that remain.
    /// </summary>
    Task<IReadOnlyList<PoolerServer>> KillClientsAsync(IReadOnlyList<PoolerServer> servers, CancellationToken cancellationToken);

    /// <summary>
    /// Drops all client and server connections of these databases immediately (KILL). New clients are served afterwards. It is refused for
    /// a paused database.
    /// </summary>
    Task KillAsync(IReadOnlyCollection<string> databases, CancellationToken cancellationToken);

    /// <summary>Reads the pooler's whole state over a new connection.</summary>
    Task<PoolerConsoleState> LookAsync(CancellationToken cancellationToken);
}
