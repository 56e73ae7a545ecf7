using System.Security.Cryptography;
using System.Text.RegularExpressions;

namespace PgCluster.Adapters.Archive;

/// <summary>Compares a file of pg_wal with what restore_command returns for it.</summary>
internal static partial class ArchivedCopy
{
    // Backups and rewinds skip files with this prefix.
    private const string Target = "pg_wal/pgsql_tmp.pgcluster-restored";

    private static readonly TimeSpan CommandTimeout = TimeSpan.FromMinutes(1);

    /// <summary>False also when the command fails or times out.</summary>
    internal static async Task<bool> MatchesAsync(
        string dataDirectory, string file, string restoreCommand, OsAccount? owner, TimeProvider time, CancellationToken cancellationToken)
    {
        // The command may remove the files older than %r.
        var script = Placeholder().Replace(
            restoreCommand, match => match.Value switch { "%f" => file, "%p" => Target, "%r" => new string('0', 24), _ => "%" });
        var restored = Path.Combine(dataDirectory, Target);
        try
        {
            // On standard input, because the command may contain a secret.
            var shell = new ProgramCommand("/bin/sh", []) { Account = owner, WorkingDirectory = dataDirectory, Input = script + "\n" };
            var result = await ProgramRunner.RunAsync(shell, CommandTimeout, time, cancellationToken);
            return result.ExitCode == 0 && Hash(restored) == Hash(Path.Combine(dataDirectory, "pg_wal", file));
        }
        catch (Exception e) when (e is PgClusterException or IOException or UnauthorizedAccessException)
        {
            return false;
        }
        finally
        {
            File.Delete(restored);
        }
    }

    private static string Hash(string path)
    {
        using var stream = File.OpenRead(path);
        return Convert.ToHexString(SHA256.HashData(stream));
    }

    [GeneratedRegex("%[fpr%]")]
    private static partial Regex Placeholder();
}
