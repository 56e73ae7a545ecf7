using PgCluster.Adapters.Process;

namespace PgCluster.Adapters.Postgres;

/// <summary>The last record that a primary writes. Its postmaster ends later, when every standby has confirmed that record and every process has gone.</summary>
internal static class ShutdownCheckpoint
{
    private static readonly TimeSpan BetweenLooks = TimeSpan.FromMilliseconds(2);

    /// <summary>Waits until a primary that shuts down has written it and its archiver has nothing left to do, or else until the postmaster has ended.</summary>
    internal static async Task WaitAsync(ProcessIdentity postmaster, string dataDirectory, TimeProvider time, CancellationToken cancellationToken)
    {
        while (postmaster.IsRunning && !IsWrittenAndArchived(dataDirectory))
        {
            await Task.Delay(BetweenLooks, time, cancellationToken).ConfigureAwait(false);
        }
    }

    private static bool IsWrittenAndArchived(string dataDirectory)
    {
        try
        {
            // In this order: the last segment is marked for the archiver before the checkpoint begins. No other server would archive it.
            return ControlFile.TryParse(File.ReadAllBytes(Path.Combine(dataDirectory, "global", "pg_control"))) is { State: ControlState.ShutDown }
                && !Directory.EnumerateFiles(Path.Combine(dataDirectory, "pg_wal", "archive_status"), "*.ready").Any();
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // The end of the postmaster says the same.
            return false;
        }
    }
}
