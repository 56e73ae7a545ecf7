using PgCluster.Adapters;
using PgCluster.Adapters.Process;
using PgCluster.Adapters.Toml;

namespace PgCluster.Agent.Services;

/// <summary>Loads the agent's configuration again, as its next start would.</summary>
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
            return new(e.Message, [], KnownHost.Faults);
        }
    }

    public static string? FindUnreadablePaths(ClusterConfig config)
    {
        var (tls, etcd, postgres) = (config.Tls, config.Etcd, config.Postgres);
        (string Option, string Path)[] paths =
        [
            ("tls.ca_file", tls.CaFile), ("tls.cert_file", tls.CertFile), ("tls.key_file", tls.KeyFile),
            ("etcd.ca_file", etcd.CaFile), ("etcd.cert_file", etcd.CertFile), ("etcd.key_file", etcd.KeyFile),
            ("etcd.password_file", etcd.PasswordFile), ("postgres.ca_file", postgres.CaFile),
            ("postgres.password_file", postgres.PasswordFile),
            ("postgres.bin_directory", postgres.BinDirectory.Length == 0 ? "" : PostgresBinaries.Find(null, postgres.BinDirectory)),
        ];
        var unreadable = paths.Where(p => p.Path.Length > 0 && !PathAccess.CanRead(p.Path, null)).Select(p => $"{p.Path} ({p.Option})");
        return string.Join(", ", unreadable) is { Length: > 0 } list ? $"it cannot read {list}" : null;
    }
}
