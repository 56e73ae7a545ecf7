namespace PgCluster.Adapters.Postgres;

/// <summary>The arguments that a server needs where a distribution's package has set it up.</summary>
internal static class PackagedServer
{
    /// <summary>Up to this version, Debian's clusters use a stats_temp_directory that only Debian's tools recreate after a boot.</summary>
    private const int LastWithStatisticsDirectory = 14;

    /// <summary>
    /// The arguments of postgres besides the data directory. Up to version 14, recovery fails if stats_temp_directory is missing, so
    /// neither a standby nor a crashed primary would start.
    /// </summary>
    /// <param name="major">Its major version; null when unknown.</param>
    /// <param name="configFile">Its configuration file; empty for the one in the data directory.</param>
    internal static string[] Arguments(int? major, string configFile) =>
    [
        .. configFile.Length > 0 ? (string[])["-c", "config_file=" + configFile] : [],
        .. major <= LastWithStatisticsDirectory ? (string[])["-c", "stats_temp_directory=pg_stat_tmp"] : [],
    ];
}
