using PgCluster.Adapters.Process;

namespace PgCluster.Adapters.Postgres;

/// <summary>Directories that only the server's own user may enter.</summary>
internal static class PrivateDirectory
{
    internal static void Create(string path, OsAccount? owner)
    {
        using var rights = FileSystemIdentity.At(path, owner);
        if (!OperatingSystem.IsWindows())
        {
            Directory.CreateDirectory(path, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
        }

        owner?.Own(path);
    }

    /// <summary>Copies a file with its permissions, and flushes it. A symbolic link is copied as a link.</summary>
    internal static void CopyFile(string from, string to, OsAccount? owner)
    {
        using var rights = FileSystemIdentity.Of(owner);
        File.Delete(to);
        if (new FileInfo(from).LinkTarget is { } target)
        {
            File.CreateSymbolicLink(to, target);
        }
        else
        {
            File.Copy(from, to);

            // A key may be read-only.
            using var copy = File.OpenHandle(to);
            RandomAccess.FlushToDisk(copy);
        }
    }
}
