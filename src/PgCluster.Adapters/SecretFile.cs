using PgCluster.Adapters.Postgres;

namespace PgCluster.Adapters;

/// <summary>
/// Reads secrets from files. They are kept in files because other users could read options, environment variables or arguments.
/// </summary>
internal static class SecretFile
{
    /// <summary>Empty if the file is unreadable, as on a workstation that has the servers' configuration but not their secrets.</summary>
    internal static string[] ReadLinesOrNone(string file)
    {
        try
        {
            return file.Length == 0 ? [] : File.ReadAllLines(file);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return [];
        }
    }

    /// <summary>The first line of the file; empty when no file is named.</summary>
    /// <exception cref="PgClusterException">
    /// <see cref="Reason.InvalidConfiguration"/>: it cannot be read. The message names the file, never its content.
    /// </exception>
    public static string ReadOrEmpty(string file)
    {
        if (file.Length == 0)
        {
            return "";
        }

        try
        {
            return ConfiguredFile.ReadAllLines(file).FirstOrDefault() ?? "";
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new PgClusterException(
                Reason.InvalidConfiguration, $"could not read password file {file}: {e.Message}", e) { Target = file };
        }
    }

    /// <summary>
    /// A function that reads the file again at each call, so that a changed password is used for the next login. While the file is missing
    /// or empty, as it is for a moment when it is rewritten, the function returns the last password.
    /// </summary>
    /// <exception cref="PgClusterException"><see cref="Reason.InvalidConfiguration"/>: the file cannot be read now.</exception>
    public static Func<string> Reader(string file)
    {
        var last = ReadOrEmpty(file);
        return () =>
        {
            try
            {
                return ReadOrEmpty(file) is { Length: > 0 } current ? last = current : last;
            }
            catch (PgClusterException)
            {
                return last;
            }
        };
    }

    /// <summary>
    /// The configured keys, password files and server logs that all users of this host can access. Group access is considered intentional.
    /// </summary>
    public static IReadOnlyList<string> FindOpen(ClusterConfig config)
    {
        using var root = DaemonRights.AsRoot();
        string[] files =
        [
            config.Tls.KeyFile, config.Etcd.KeyFile, config.Etcd.PasswordFile, config.Postgres.PasswordFile,
            config.Backup.PassphraseFile, config.Backup.S3SecretFile, config.Patroni.KeyFile, config.Patroni.PasswordFile,
            config.Certificate.KeyFile,
            .. config.Poolers.Select(p => p.PasswordFile),
            .. config.Notifications.SelectMany(n => new[] { n.UrlFile, n.PasswordFile }),
            .. config.Nodes.Where(n => Directory.Exists(n.DataDirectory)).SelectMany(n => ServerLogFile.Candidates(config.Name, n)),
        ];
        return [.. files.Distinct().Where(File.Exists).Where(IsOpen)];
    }

    private static bool IsOpen(string file)
    {
        try
        {
            return !OperatingSystem.IsWindows() && (File.GetUnixFileMode(file) & (UnixFileMode.OtherRead | UnixFileMode.OtherWrite)) != 0;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return false;
        }
    }
}
