namespace PgCluster.Engine.Ports;

/// <summary>The postmaster of the local server and its child processes.</summary>
internal interface IServerProcess
{
    /// <summary>
    /// Completes when the current postmaster has exited, or immediately if none is running. The exit of a child of this process is noticed
    /// within milliseconds.
    /// </summary>
    Task WaitForExitAsync(CancellationToken cancellationToken);

    /// <summary>
    /// Returns true when the postmaster has ended its children, as it does after the crash of a backend and at shutdown. Returns false
    /// immediately if that cannot be observed.
    /// </summary>
    Task<bool> WaitForBackendCrashAsync(CancellationToken cancellationToken);

    /// <summary>
    /// Duplicates the current postmaster's listening TCP sockets into this process, as soon as it listens. If the postmaster dies, new
    /// connections then wait instead of being refused, until the result is disposed. The sockets are closed earlier by any start, stop or
    /// kill of a running server, no matter who stops it, and when this object is disposed. Does nothing if no server is running or the
    /// system does not permit it.
    /// </summary>
    IDisposable HoldListeners();

    /// <summary>
    /// Starts the server in the role that its data directory specifies (standby.signal), and returns when it accepts connections. Succeeds
    /// if it is already running. A <see cref="PostgresStatus.Deposed"/> server starts as a primary, so the caller must hold the leader
    /// lease.
    /// </summary>
    Task StartAsync(CancellationToken cancellationToken);

    /// <summary>
    /// Starts a <see cref="PostgresStatus.Deposed"/> server as a hot standby without an upstream, and does not wait for its recovery. It
    /// stays deposed. Does nothing if the server is running or is not deposed.
    /// </summary>
    Task StartReadOnlyAsync(CancellationToken cancellationToken);

    /// <summary>
    /// Stops the server, and returns when its process has exited or as <paramref name="mode"/> specifies. Succeeds if it is not running.
    /// </summary>
    Task<PostgresShutdown> StopAsync(ShutdownMode mode, CancellationToken cancellationToken);

    /// <summary>
    /// Sends SIGKILL to the postmaster and every process of the data directory, and returns when all have exited. Killing only the
    /// postmaster would leave sessions that can still commit. Succeeds if none is running.
    /// </summary>
    Task KillAsync(CancellationToken cancellationToken);

    /// <summary>A value that changes while the checkpointer writes, also during a shutdown; null when no checkpointer runs.</summary>
    string? ReadCheckpointProgress();
}
