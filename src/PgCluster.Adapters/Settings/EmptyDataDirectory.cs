using System.Globalization;
using System.IO.Compression;
using PgCluster.Adapters.Postgres;
using PgCluster.Adapters.Process;

namespace PgCluster.Adapters.Settings;

/// <summary>
/// Creates the data directory of a trial. initdb costs more than the trial itself, so its latest result is reused. That takes a few
/// megabytes of memory, where nothing can change it or leave it behind.
/// </summary>
internal static class EmptyDataDirectory
{
    private const UnixFileMode PrivateDirectory = ServerInstance.PrivateFile | UnixFileMode.UserExecute;

    private static volatile Image? _latest;

    internal static async Task CreateAsync(
        ServerInstance server, TemporaryServer temporary, TimeSpan timeout, CancellationToken cancellationToken)
    {
        // The limits of min_wal_size and max_wal_size depend on the size of a WAL segment.
        var segment = Directory.EnumerateFiles(server.InData("pg_wal"), "????????????????????????").Select(file => new FileInfo(file))
            .Select(file => file.Exists ? file.Length >> 20 : 0).DefaultIfEmpty(16).Max();
        var initdb = temporary.Command(
            "initdb",
            [
                "--pgdata=" + temporary.DataDirectory, "--username=" + temporary.User, "--auth=trust", "--no-locale", "--encoding=UTF8",
                "--no-sync", string.Create(CultureInfo.InvariantCulture, $"--wal-segsize={segment}"),
            ]);
        var program = RealPath.Of(initdb.FileName);
        var origin = (program, File.GetLastWriteTimeUtc(program), segment);
        if (_latest is { } image && image.Origin == origin)
        {
            Unpack(image.Archive, temporary.DataDirectory, server.Owner);
            return;
        }

        await ProgramRunner.RunCheckedAsync(initdb, Reason.PostgresUnavailable, timeout, server.Time, cancellationToken);
        _latest = new(origin, Pack(temporary.DataDirectory, server.Owner));
    }

    private static byte[] Pack(string directory, OsAccount? owner)
    {
        using var rights = FileSystemIdentity.Of(owner);
        using var archive = new MemoryStream();
        ZipFile.CreateFromDirectory(directory, archive, CompressionLevel.Fastest, includeBaseDirectory: false);
        return archive.ToArray();
    }

    private static void Unpack(byte[] archive, string directory, OsAccount? owner)
    {
        using var rights = FileSystemIdentity.Of(owner);
        ZipFile.ExtractToDirectory(new MemoryStream(archive), directory);
        if (!OperatingSystem.IsWindows())
        {
            File.SetUnixFileMode(directory, PrivateDirectory);
        }
    }

    private sealed record Image((string Program, DateTime Written, long SegmentMegabytes) Origin, byte[] Archive);
}
