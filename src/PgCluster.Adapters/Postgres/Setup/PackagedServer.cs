namespace PgCluster.Adapters.Postgres;

/// <summary>The arguments that a server needs where a distribution's package has set it up.</summary>
internal static class PackagedServer
{
    /// <summary>Only Debian's own tools make the directory that its clusters up to this version name, and anew after each boot.</summary>
    private const int LastWithStatisticsDirectory = 14;

    /// <summary>
    /// What postgres needs to be told besides the data directory. A server up to version 14 whose stats_temp_directory is missing does not
    /// recover: no standby starts, and no primary that has crashed.
    /// </summary>
    /// <param name="major">Its major version; null when unknown.</param>
    /// <param name="configFile">Its configuration file; empty for the one in the data directory.</param>
    internal static string[] Arguments(int? major, string configFile) =>
    [
        .. configFile.Length > 0 ? (string[])["-c", "config_file=" + configFile] : [],
        .. major <= LastWithStatisticsDirectory ? (string[])["-c", "stats_temp_directory=pg_stat_tmp"] : [],
    ];
}
