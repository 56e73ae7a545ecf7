using PgCluster.Engine.Node;

namespace PgCluster.Engine.Features.Settings;

/// <summary>Decides which settings the cluster may manage, and which values weaken its guarantees.</summary>
internal static class SettingPolicy
{
    /// <summary>The custom setting that shows which revision a server has loaded.</summary>
    public const string Revision = "pgcluster.revision";

    private static readonly string[] FileLocations =
        ["config_file", "data_directory", "external_pid_file", "hba_file", "ident_file", "stats_temp_directory"];

    private static readonly string[] HostSpecific = ["cluster_name", "listen_addresses", "unix_socket_directories"];

    /// <summary>Why the cluster cannot manage a setting; null when it can.</summary>
    public static string? WhyRefused(string name)
    {
        if (AgentSettings.Owned.Contains(name) || name is "hot_standby" or Revision)
        {
            return "the agent manages it";
        }

        if (FileLocations.Contains(name))
        {
            return "it locates the files of one host";
        }

        if (name is "include" or "include_dir" or "include_if_exists")
        {
            return "it is a directive of postgresql.conf";
        }

        return null;
    }

    /// <summary>True if the first use takes the setting over from the nodes' files.</summary>
    public static bool IsImported(string name, string value) =>
        !BelongsToHost(name) && !SettingSecrets.IsSecret(name, value);

    /// <summary>True for the lines of one server's postgresql.conf that must not be copied to the other nodes.</summary>
    public static bool BelongsToHost(string name) => WhyRefused(name) is not null || HostSpecific.Contains(name);

    /// <summary>False for a line of another server's file that would also replace this cluster's certificate or WAL archive.</summary>
    /// <param name="config">Null to assume that the cluster has both.</param>
    public static bool IsMerged(string name, ClusterConfig? config) => name switch
    {
        "ssl" or "ssl_cert_file" or "ssl_key_file" => config is { Postgres.CaFile.Length: 0, Certificate.IsExternal: false },
        "archive_mode" or "archive_command" or "archive_library" or "restore_command" => config?.Backup.IsEnabled == false,
        _ => !BelongsToHost(name),
    };

    /// <summary>The consequence of a value that weakens a guarantee; null for other values.</summary>
    public static string? Risk(string name, string value) => (name, value) switch
    {
        ("fsync" or "full_page_writes", "off") => "a power failure can corrupt the database",
        ("synchronous_commit", "off" or "local") => "a failover can lose acknowledged commits",
        ("synchronous_commit", "remote_write") => "a power failure of two nodes can lose acknowledged commits",
        ("wal_log_hints", "off") => "without data checksums, a former primary needs a base backup instead of pg_rewind",
        ("archive_mode", "off") => "point-in-time recovery ends at this change",
        ("default_transaction_isolation", "serializable") => "the standbys refuse queries",
        ("default_transaction_read_only", "on") => "the applications cannot write",
        ("recovery_min_apply_delay", not "0") => "a delayed standby cannot be promoted",
        _ => null,
    };

    /// <exception cref="PgClusterException"><see cref="Reason.InvalidArgument"/>.</exception>
    public static void ThrowIfRefused(IEnumerable<string> names)
    {
        foreach (var name in names)
        {
            if ((SettingText.IsName(name) ? WhyRefused(name) : "it is not the name of a setting") is { } why)
            {
                throw new PgClusterException(Reason.InvalidArgument, $"cannot change {name}: {why}") { Target = name };
            }
        }
    }
}
