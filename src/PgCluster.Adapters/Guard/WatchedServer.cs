using PgCluster.Adapters.Postgres;
using PgCluster.Adapters.Process;

namespace PgCluster.Adapters.Guard;

/// <summary>The server of a software watchdog. It stays fenced when its data directory is renamed, replaced or hidden by a mount.</summary>
internal sealed class WatchedServer(string dataDirectory, TimeProvider time)
{
    private ProcessIdentity? _postmaster;

    public string DataDirectory => dataDirectory;

    public bool Exists => _postmaster is { IsRunning: true } || Directory.Exists(dataDirectory);

    /// <summary>Remembers the running postmaster, and returns it.</summary>
    public ProcessIdentity? Track() =>
        _postmaster = _postmaster is { IsRunning: true } ? _postmaster : DataDirectoryProcesses.FindPostmasterWithoutPidFile(dataDirectory);

    /// <summary>Signals every process, the postmaster first. Returns their number.</summary>
    public int Signal(UnixSignal signal) =>
        DataDirectoryProcesses.FindAll(dataDirectory, _postmaster).Count(process => process.Signal(signal));

    public Task KillAsync() => DataDirectoryProcesses.KillAllAsync(dataDirectory, time, CancellationToken.None, _postmaster);
}
