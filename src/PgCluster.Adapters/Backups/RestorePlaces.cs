using PgCluster.Adapters.Postgres;
using PgCluster.Adapters.Process;

namespace PgCluster.Adapters.Backups;

/// <summary>
/// The directories of a node's restored copy. They are recorded on disk, so that the next agent can install or remove them.
/// </summary>
internal sealed class RestorePlaces(ServerInstance server)
{
    internal const string ReplacedPrefix = "before-restore-";
    internal const string CollectedWalName = "collected_wal";

    private const string WorkName = "pgcluster-restore";

    internal BackupLocation Data => BackupLocation.OfData(server.Options.DataDirectory) with { WorkName = WorkName };

    /// <summary>The id of the restore for which the copy is complete, promoted and shut down; empty before that.</summary>
    internal string PreparedFor
    {
        get => DurableFile.ReadOrEmpty(Path.Combine(Data.Work, "prepared"), server.Owner);
        set => DurableFile.Write(Path.Combine(Data.Work, "prepared"), value, ServerInstance.PrivateFile, server.Owner);
    }

    /// <summary>The WAL that the archive lacks, from any node.</summary>
    internal string CollectedWal => Path.Combine(Data.Work, CollectedWalName);

    private string ListFile => Path.Combine(Data.Work, "places");

    private string CreatedFile => Path.Combine(Data.Work, "created");

    /// <summary>Chooses the places for a backup with these tablespaces, the data directory first.</summary>
    internal IReadOnlyList<BackupLocation> Create(string label, IReadOnlyList<BackupLocation> tablespaces)
    {
        var places = BackupLocation.Find(server.Options.DataDirectory, tablespaces);
        var obstacle = server.MainConfigFile != server.InData("postgresql.conf") && !File.Exists(server.MainConfigFile)
            ? $"{server.MainConfigFile} is missing, and is not part of a backup; copy it from another node"
            : CopyObstacle.Of(places);
        if (obstacle is not null)
        {
            throw new PgClusterException(Reason.PreflightFailed, $"cannot restore {label} on {server.Options.NodeName}: {obstacle}");
        }

        PrivateDirectory.Create(Data.Work, server.Owner);
        DurableFile.Write(
            ListFile, string.Concat(places.Skip(1).Select(place => $"{place.Link}\0{place.Location}\n")), ServerInstance.PrivateFile,
            server.Owner);
        return Read();
    }

    /// <summary>The replay of CREATE TABLESPACE needs its directory, even if the tablespace is dropped before the target.</summary>
    internal void CreateTablespace(string location)
    {
        try
        {
            using var rights = FileSystemIdentity.Of(server.Owner);
            Directory.CreateDirectory(location);
            File.AppendAllLines(CreatedFile, [location]);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new PgClusterException(Reason.RestoreFailed, $"the WAL creates a tablespace in {location}, which does not exist", e)
            {
                Remedy = $"create that empty directory on {server.Options.NodeName} for the PostgreSQL user, and repeat the command",
            };
        }
    }

    /// <summary>The data directories, tablespaces and WAL directories that restores have replaced.</summary>
    internal IEnumerable<string> FindReplaced() =>
        BackupLocation.Find(server.Options.DataDirectory).Select(place => place.Named(ReplacedPrefix))
            .SelectMany(prefix => Directory.GetDirectories(Path.GetDirectoryName(prefix)!)
                .Where(path => path.StartsWith(prefix, StringComparison.Ordinal)));

    internal IReadOnlyList<BackupLocation> Read() =>
    [
        Data,
        .. DurableFile.ReadOrEmpty(ListFile, server.Owner).Split('\n', StringSplitOptions.RemoveEmptyEntries)
            .Select(line => line.Split('\0'))
            .Select(fields => new BackupLocation(fields[1], fields[0]) { WorkName = WorkName }),
    ];

    /// <summary>Removes the restored files, after reverting an interrupted swap.</summary>
    internal void Remove()
    {
        if (Directory.Exists(Data.Work))
        {
            new BackupSwap(Data, server.Owner).TakeBack();
            SecretFile.ReadLinesOrNone(CreatedFile).Where(Directory.Exists).Where(IsUnused).ToList().ForEach(Delete);
            Read().Reverse().Select(place => place.Work).Where(Directory.Exists).ToList().ForEach(Delete);
        }
    }

    internal void Delete(string directory)
    {
        using var rights = FileSystemIdentity.At(directory, server.Owner);
        Directory.Delete(directory, recursive: true);
    }

    private bool IsUnused(string tablespace) =>
        !BackupLocation.Find(server.Options.DataDirectory).Exists(place => Posix.IsSameFile(place.Location, tablespace))
        && Directory.GetFileSystemEntries(tablespace).Length == Directory.GetDirectories(tablespace, "PG_*").Length;
}
