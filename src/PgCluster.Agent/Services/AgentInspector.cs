using PgCluster.Adapters;
using PgCluster.Adapters.Process;
using PgCluster.Adapters.Toml;

namespace PgCluster.Agent.Services;

/// <summary>
/// Finds problems that the agent's next start would meet. It loads the configuration file again, and reports errors in it, files that
/// cannot be read, and policy options that were edited since this agent started.
/// </summary>
internal static class AgentInspector
{
    public static AgentInspection Inspect(LoadedConfig loaded)
    {
        try
        {
            var onDisk = ConfigLoader.Load(loaded.File, null, loaded.Flags).Config;
            var edited = ClusterPolicy.Differences(ClusterPolicy.Of(onDisk), ClusterPolicy.Of(loaded.Config));
            return new(FindUnreadablePaths(onDisk), [.. edited], KnownHost.Faults);
        }
        catch (PgClusterException e)
        {
            return new(FileError: e.Message, EditedOptions: [], KnownHost.Faults);
        }
    }

    /// <summary>A message that lists the configured files that this process cannot read; null if it can read all.</summary>
    public static string? FindUnreadablePaths(ClusterConfig config)
    {
        var tls = config.Tls;
        var etcd = config.Etcd;
        var postgres = config.Postgres;
        (string Option, string Path)[] paths =
        [
            ("tls.ca_file", tls.CaFile), ("tls.cert_file", tls.CertFile), ("tls.key_file", tls.KeyFile),
            ("etcd.ca_file", etcd.CaFile), ("etcd.cert_file", etcd.CertFile), ("etcd.key_file", etcd.KeyFile),
            ("etcd.password_file", etcd.PasswordFile), ("postgres.ca_file", config.ServerCaFile),
            ("postgres.password_file", postgres.PasswordFile),
            ("postgres.bin_directory", postgres.BinDirectory.Length == 0 ? "" : PostgresBinaries.Find(null, postgres.BinDirectory)),
        ];
        var unreadable = paths.Where(p => p.Path.Length > 0 && !CanRead(p.Option, p.Path)).Select(p => $"{p.Path} ({p.Option})");
        return string.Join(", ", unreadable) is { Length: > 0 } list ? $"it cannot read {list}" : null;
    }

    private static bool CanRead(string option, string path)
    {
        // A daemon that root has started reads most configured files through ConfiguredFile, which may use root's rights. Npgsql and
        // PostgreSQL's programs read these two paths themselves, so the permissions of the current user decide, as in any other daemon.
        var isForServer = option is "postgres.ca_file" or "postgres.bin_directory";
        if (DaemonRights.CurrentUser is null || isForServer)
        {
            return PathAccess.CanRead(path, null);
        }

        try
        {
            _ = ConfiguredFile.ReadAllBytes(path);
            return true;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return false;
        }
    }
}
