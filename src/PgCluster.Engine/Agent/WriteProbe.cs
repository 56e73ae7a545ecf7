using PgCluster.Engine.Ports;
using PgCluster.Engine.State;

namespace PgCluster.Engine.Agent;

/// <summary>
/// Tests regularly that the server's disks accept writes. SQL probes only read, so they succeed on a disk that hangs, is full or has become
/// read-only. The write bypasses PostgreSQL, so it changes no database and generates no WAL.
/// </summary>
/// <param name="interval">The time between two writes, and the timeout of each.</param>
internal sealed class WriteProbe(IDataDirectory directory, TimeSpan interval, TimeProvider time)
{
    private readonly Lock _sync = new();
    private Task<string?>? _write;
    private long _began;
    private string? _failure;

    /// <summary>Why writes fail; null if they succeed, or no server is running.</summary>
    public string? Fault
    {
        get
        {
            lock (_sync)
            {
                return _write is { IsCompletedSuccessfully: true } done ? done.Result
                    : _write is not null && time.GetElapsedTime(_began) > interval
                    ? $"a write to the data directory or pg_wal has not finished within {DurationText.Format(interval)}"
                    : _failure;
            }
        }
    }

    /// <summary>Begins a write when one is due. Never waits for the disk.</summary>
    public void Follow(PostgresStatus server)
    {
        lock (_sync)
        {
            if (_write is { IsCompleted: false })
            {
                return;
            }

            // Do not write while no server runs, because the data directory may be in the middle of being replaced.
            if (server.PostmasterPid == 0)
            {
                (_write, _failure) = (null, null);
            }
            else if (server.State != NodeState.Starting && (_write is null || time.GetElapsedTime(_began) >= interval))
            {
                (_failure, _began, _write) = (Fault, time.GetTimestamp(), directory.TryWriteAsync());
            }
        }
    }
}
