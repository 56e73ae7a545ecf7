using System.Globalization;
using PgCluster.Engine.Configuration;
using PgCluster.Engine.Topology;

namespace PgCluster.Engine.Archive;

/// <summary>The checks of the WAL archive.</summary>
internal static class ArchiveChecks
{
    /// <summary>Whether the archiver would hold a shutdown up.</summary>
    internal static PreflightCheck Archiver(NodeObservation primary, FailoverConfig options)
    {
        var backlog = primary.Postgres?.ArchiveBacklog ?? 0;
        return primary.Postgres?.ArchiverFailing == true || backlog > options.MaxArchiveBacklog
            ? new("Archiver", CheckStatus.Failed,
                string.Create(CultureInfo.InvariantCulture, $"{backlog} WAL segments wait for archive_command{(primary.Postgres!.ArchiverFailing ? ", whose last run failed" : "")}; the limit is {options.MaxArchiveBacklog}"),
                "a shutdown waits for the archiver: repair archive_command first")
            : new("Archiver", CheckStatus.Passed, string.Create(CultureInfo.InvariantCulture, $"{backlog} WAL segments wait for archive_command"));
    }
}
