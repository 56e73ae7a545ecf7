namespace PgCluster.Adapters.Postgres;

/// <summary>Where a server has its files, and what it is started with, as the packages of distributions have it.</summary>
internal static class PackagedServer
{
    /// <summary>Only Debian's own tools make the directory that its clusters up to this version name, and anew after each boot.</summary>
    private const int LastWithStatisticsDirectory = 14;

    /// <summary>The configuration file of a data directory that has none of its own; empty when there is none. Debian: data in /var/lib/postgresql/15/main, configuration in /etc/postgresql/15/main.</summary>
    /// <param name="root">The root of the file system.</param>
    internal static string ConfigFile(string dataDirectory, string root = "/")
    {
        var data = new DirectoryInfo(dataDirectory);
        var file = Path.Combine(root, "etc/postgresql", data.Parent?.Name ?? "", data.Name, "postgresql.conf");
        return !File.Exists(Path.Combine(dataDirectory, "postgresql.conf")) && File.Exists(file) ? file : "";
    }

    /// <summary>
    /// Where a server's output goes when nobody says: on Debian where its own tools put it and logrotate finds it, elsewhere beside the data directory.
    /// </summary>
    /// <param name="root">The root of the file system.</param>
    internal static string LogFile(string dataDirectory, string root = "/")
    {
        var data = new DirectoryInfo(dataDirectory);
        var logs = Path.Combine(root, "var/log/postgresql");
        return ConfigFile(dataDirectory, root).Length > 0 && Directory.Exists(logs)
            ? Path.Combine(logs, $"postgresql-{data.Parent!.Name}-{data.Name}.log")
            : Path.TrimEndingDirectorySeparator(dataDirectory) + ".log";
    }

    /// <summary>
    /// What postgres needs to be told besides the data directory. A server up to version 14 whose stats_temp_directory is missing does not recover: no standby starts, and no primary that has crashed.
    /// </summary>
    /// <param name="major">Its major version; null when unknown.</param>
    /// <param name="configFile">Its configuration file; empty for the one in the data directory.</param>
    internal static string[] Arguments(int? major, string configFile) =>
    [
        .. configFile.Length > 0 ? (string[])["-c", "config_file=" + configFile] : [],
        .. major <= LastWithStatisticsDirectory ? (string[])["-c", "stats_temp_directory=pg_stat_tmp"] : [],
    ];
}
