using System.Security.Cryptography;
using PgCluster.Adapters.Postgres;

namespace PgCluster.Adapters.Archive;

/// <summary>Examines what restore_command returns for a WAL file.</summary>
internal static class ArchivedCopy
{
    internal static readonly TimeSpan CommandTimeout = TimeSpan.FromMinutes(1);

    /// <summary>True if it is identical to the file in pg_wal. False also when the command fails or times out.</summary>
    internal static async Task<bool> MatchesAsync(
        ServerInstance server, string file, string restoreCommand, CancellationToken cancellationToken)
    {
        using var program = new RestoreProgram(server, restoreCommand, CommandTimeout);
        try
        {
            return await program.RunAsync(file, cancellationToken) == 0
                && Hash(program.RestoredFile) == Hash(server.InData(Path.Combine("pg_wal", file)));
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
