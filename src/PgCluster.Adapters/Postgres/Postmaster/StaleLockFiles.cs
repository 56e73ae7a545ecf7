using System.Globalization;
using PgCluster.Adapters.Process;

namespace PgCluster.Adapters.Postgres;

/// <summary>
/// The lock files of a server's Unix sockets after a power cut. PostgreSQL refuses to start when one is empty or garbled, or when another
/// process has its process id now.
/// </summary>
internal static class StaleLockFiles
{
    /// <summary>Removes those of a data directory in which no server runs, and returns their paths.</summary>
    /// <param name="directories">unix_socket_directories.</param>
    internal static IReadOnlyList<string> Remove(string dataDirectory, string directories, int port, OsAccount? owner)
    {
        using var rights = FileSystemIdentity.Of(owner);
        var stale = directories.Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries)
            .Select(directory =>
                Path.Combine(dataDirectory, directory.Trim('"'), string.Create(CultureInfo.InvariantCulture, $".s.PGSQL.{port}.lock")))
            .Where(file => Read(file) is { } text && IsStale(text, dataDirectory)).ToList();
        stale.ForEach(File.Delete);
        return stale;
    }

    // A server that is exiting removes its file at any moment.
    private static string? Read(string file)
    {
        try
        {
            return File.ReadAllText(file);
        }
        catch (Exception e) when (e is FileNotFoundException or DirectoryNotFoundException)
        {
            return null;
        }
    }

    // The second line names the data directory. The file of another one may belong to a server in another container.
    private static bool IsStale(string text, string dataDirectory) => PostmasterFile.Parse(text) is null
        || (text.Split('\n') is [_, { Length: > 0 } directory, ..] && Posix.IsSameFile(directory, dataDirectory));
}
