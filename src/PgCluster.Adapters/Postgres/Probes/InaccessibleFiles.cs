using PgCluster.Adapters.Process;

namespace PgCluster.Adapters.Postgres;

/// <summary>
/// Finds files in a data directory that have the wrong owner or mode. A base backup reads every file, and pg_rewind also overwrites it.
/// PostgreSQL's own directories are skipped, because they can hold millions of files.
/// </summary>
internal static class InaccessibleFiles
{
    private const int MostReported = 10;

    internal static IReadOnlyList<string> Find(string dataDirectory, OsAccount? owner, FileAccess access)
    {
        using var rights = FileSystemIdentity.Of(owner);
        var entries = Directory.Exists(dataDirectory) ? new DirectoryInfo(dataDirectory).GetFileSystemInfos() : [];
        return [.. entries.Where(entry => !IsSkipped(entry)).SelectMany(entry => Denied(entry, access)).Order().Take(MostReported)];
    }

    private static bool IsSkipped(FileSystemInfo entry) => entry is DirectoryInfo
        && (entry.Name is "base" or "global" or BackupLocation.LostAndFound || entry.Name.StartsWith("pg_", StringComparison.Ordinal));

    private static IEnumerable<string> Denied(FileSystemInfo entry, FileAccess access)
    {
        try
        {
            if (entry is FileInfo { LinkTarget: null } && Posix.IsFileOrLink(entry.FullName) && PathAccess.IsDenied(entry.FullName, access))
            {
                return [entry.FullName];
            }

            return entry is DirectoryInfo { LinkTarget: null } folder ? folder.GetFileSystemInfos().SelectMany(e => Denied(e, access)) : [];
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return e is FileNotFoundException or DirectoryNotFoundException ? [] : [entry.FullName];
        }
    }
}
