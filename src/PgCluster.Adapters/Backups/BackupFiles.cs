using System.Globalization;
using PgCluster.Adapters.Postgres;
using PgCluster.Adapters.Process;

namespace PgCluster.Adapters.Backups;

/// <summary>Restores the files of a backup into the work directories of a node's data directory, tablespaces and WAL directory.</summary>
internal sealed class BackupFiles(ServerInstance server, PgBackRest engine)
{
    private const string VersionFile = "PG_VERSION";

    // The running server may share the file system, and must not run out of space.
    private const long Reserve = 256L << 20;

    /// <param name="places">The data directory first. The tablespaces must be those of the backup.</param>
    /// <param name="isDelta">True to begin with the files of the stopped server, and to fetch only those that differ.</param>
    internal async Task RestoreAsync(
        ClusterBackup backup, IReadOnlyList<BackupLocation> places, bool isDelta, Action<int> progress, CancellationToken cancellationToken)
    {
        var data = places[0];
        foreach (var place in places)
        {
            PrivateDirectory.Create(place.Work, server.Owner);
            PrivateDirectory.Create(place.Copy, server.Owner);
        }

        var (needed, free) = (backup.DatabaseBytes + (backup.DatabaseBytes / 10) + Reserve,
            places.Where(place => place.Link != BackupLocation.Wal).Select(place => new DriveInfo(place.Work))
                .DistinctBy(drive => drive.TotalSize).Sum(drive => drive.AvailableFreeSpace));
        if (free < needed)
        {
            throw new PgClusterException(Reason.RestoreFailed, string.Create(
                CultureInfo.InvariantCulture,
                $"the restore of {backup.Label} needs {needed >> 20} MiB in {data.Work} on {server.Options.NodeName}, "
                    + $"but {free >> 20} MiB are free"));
        }

        isDelta = isDelta && File.Exists(Path.Combine(data.Location, VersionFile));
        if (isDelta)
        {
            await CopyRelationsAsync(places, cancellationToken);
        }

        await engine.CopyAsync(
            data.Work,
            [
                "--pg1-path=" + data.Copy, "--set=" + backup.Label, "--type=preserve", "--no-link-all", isDelta ? "--delta" : "--no-delta",
                .. places.Where(place => place.IsTablespace)
                    .Select(place => $"--tablespace-map={Path.GetFileName(place.Link)}={place.Copy}"),
                "restore",
            ],
            progress, cancellationToken);
        if (places.FirstOrDefault(place => place.Link == BackupLocation.Wal) is { } wal)
        {
            Directory.Delete(Path.Combine(data.Copy, BackupLocation.Wal), recursive: true);
            PrivateDirectory.Create(Path.Combine(wal.Copy, "archive_status"), server.Owner);
        }

        new DataReplacement(places, server.Owner).LinkCopyToItself();
        DurableFile.Delete(Path.Combine(data.Copy, "recovery.signal"));
    }

    /// <summary>
    /// A delta restore in place would destroy the old data before the new data is complete. A file that cannot be copied is no error,
    /// because pgBackRest compares every file with the checksum in the backup.
    /// </summary>
    private async Task CopyRelationsAsync(IReadOnlyList<BackupLocation> places, CancellationToken cancellationToken)
    {
        foreach (var place in places.Where(place => place.Link != BackupLocation.Wal && Directory.Exists(place.Location)))
        {
            var sources = place.IsTablespace
                ? Directory.GetDirectories(place.Location, "PG_*")
                : [Path.Combine(place.Location, VersionFile), Path.Combine(place.Location, "base")];
            var copy = new ProgramCommand("cp", ["-R", "--reflink=auto", "-t", place.Copy, .. sources])
            {
                Account = server.Owner, WorkingDirectory = "/",
            };
            await ProgramRunner.RunAsync(copy, Timeout.InfiniteTimeSpan, server.Time, cancellationToken);
        }
    }
}
