using System.Globalization;
using PgCluster.Adapters.Postgres;
using PgCluster.Adapters.Process;

namespace PgCluster.Adapters.Backups;

/// <summary>Restores the files of a backup into the work directories of a node's data directory, tablespaces and WAL directory.</summary>
internal sealed class BackupFiles(ServerInstance server, PgBackRest engine)
{
    // The running server may share the file system, and must not run out of space.
    private const long Reserve = 256L << 20;

    /// <param name="places">The data directory first. The tablespaces must be those of the backup.</param>
    internal async Task RestoreAsync(
        ClusterBackup backup, IReadOnlyList<BackupLocation> places, Action<int> progress, CancellationToken cancellationToken)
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
                $"the restore of {backup.Label} needs {needed >> 20} MiB in {data.Work} on {server.Options.NodeName}, but {free >> 20} MiB are free"));
        }

        await engine.CopyAsync(
            data.Work,
            [
                "--pg1-path=" + data.Copy, "--set=" + backup.Label, "--type=preserve", "--no-link-all", "--no-delta",
                .. places.Where(place => place.IsTablespace).Select(place => $"--tablespace-map={Path.GetFileName(place.Link)}={place.Copy}"),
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
}
