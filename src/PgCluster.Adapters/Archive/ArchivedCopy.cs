using System.Security.Cryptography;
using PgCluster.Adapters.Backups;
using PgCluster.Adapters.Postgres;

namespace PgCluster.Adapters.Archive;

/// <summary>Examines what restore_command returns for a WAL file.</summary>
internal static class ArchivedCopy
{
    private static readonly TimeSpan CommandTimeout = TimeSpan.FromMinutes(1);

    /// <summary>True if it is identical to the file in pg_wal. False also when the command fails or times out.</summary>
    internal static Task<bool> MatchesAsync(
        ServerInstance server, string file, string restoreCommand, CancellationToken cancellationToken) => TestAsync(
        server, file, restoreCommand, restored => Hash(restored) == Hash(server.InData(Path.Combine("pg_wal", file))), cancellationToken);

    /// <summary>True if it is that segment of this cluster, in its full size. False also when the command fails or times out.</summary>
    internal static async Task<bool> IsOwnSegmentAsync(
        ServerInstance server, string segment, string restoreCommand, CancellationToken cancellationToken)
    {
        var system = (await server.ReadControlAsync(cancellationToken)).SystemIdentifier;
        return await TestAsync(server, segment, restoreCommand, IsOwn, cancellationToken);

        bool IsOwn(string restored) => SegmentHeader.ReadCopy(restored, segment)?.SystemIdentifier == system;
    }

    private static async Task<bool> TestAsync(
        ServerInstance server, string file, string restoreCommand, Func<string, bool> accepts, CancellationToken cancellationToken)
    {
        using var program = new RestoreProgram(server, restoreCommand, CommandTimeout);
        try
        {
            return await program.RunAsync(file, cancellationToken) == 0 && accepts(program.RestoredFile);
        }
        catch (Exception e) when (e is PgClusterException or IOException or UnauthorizedAccessException)
        {
            return false;
        }
    }

    private static string Hash(string path)
    {
        using var stream = File.OpenRead(path);
        return Convert.ToHexString(SHA256.HashData(stream));
    }
}
