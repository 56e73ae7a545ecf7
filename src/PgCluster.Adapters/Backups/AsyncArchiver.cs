using PgCluster.Adapters.Postgres;
using PgCluster.Adapters.Process;

namespace PgCluster.Adapters.Backups;

/// <summary>
/// pgBackRest's background process for archive-push. It outlives the server, and would push the rest of a backlog at the same time as the
/// next primary, which writes the same temporary files in the repository.
/// </summary>
internal static class AsyncArchiver
{
    /// <summary>The environment variable in archive_command whose value is the data directory.</summary>
    internal const string Mark = "PGCLUSTER_ARCHIVE";

    /// <summary>Call it when the server is down. The workers finish the segments that they have begun.</summary>
    internal static void Stop(LocalPostgresOptions options)
    {
        var isAsync = options.Backup is { ConfigFile: "" } backup && backup.Option("archive-async") != "n";
        foreach (var pid in isAsync ? ProcessStat.AllPids() : [])
        {
            if (ProcessStat.Read(pid)?.Command == "pgbackrest" && ProcessStat.HasEnvironment(pid, Mark, options.DataDirectory)
                && !ProcessTree.HasTitle(pid, "archive-push:local"))
            {
                ProcessIdentity.Find(pid)?.Signal(UnixSignal.Kill);
            }
        }
    }
}
