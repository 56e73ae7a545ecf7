using PgCluster.Engine.State;

namespace PgCluster.Engine.Ports;

/// <summary>The postmaster of the local server and its child processes.</summary>
internal interface IServerProcess
{
    /// <summary>
    /// Completes when the postmaster that runs now is gone; at once when none runs. Noticed within milliseconds for a child of this
    /// process.
    /// </summary>
    Task WaitForExitAsync(CancellationToken cancellationToken);

    /// <summary>
    /// Keeps the TCP sockets on which the postmaster that runs now listens open in this process too, from when it listens: after its death
    /// connections wait instead of being refused, until what is returned is disposed. They are let go of earlier by every start, stop and
    /// kill of a server that runs, whoever stops it, and by this object's disposal. Nothing is held where none runs, or where the system
    /// does not allow it.
    /// </summary>
    IDisposable HoldListeners();

    /// <summary>
    /// Starts the server as what its data directory says (standby.signal) and returns when it accepts connections. Success when it runs
    /// already. A <see cref="PostgresStatus.Deposed"/> server starts as a primary: the caller has to hold the leader lease.
    /// </summary>
    Task StartAsync(CancellationToken cancellationToken);

    /// <summary>
    /// Stops the server and returns when its process is gone, or as <paramref name="mode"/> says. Success when it does not run.
    /// </summary>
    Task<PostgresShutdown> StopAsync(ShutdownMode mode, CancellationToken cancellationToken);

    /// <summary>
    /// SIGKILL to the postmaster and every process of the data directory; returns when all are gone. A killed postmaster alone leaves
    /// sessions that go on committing. Success when none runs.
    /// </summary>
    Task KillAsync(CancellationToken cancellationToken);

    /// <summary>A value that changes while the checkpointer writes, also during a shutdown; null when no checkpointer runs.</summary>
    string? ReadCheckpointProgress();
}
