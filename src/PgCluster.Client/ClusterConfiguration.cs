using PgCluster.Adapters.Sites;
using PgCluster.Adapters.Toml;

namespace PgCluster.Client;

/// <summary>Gives cmdlets and commands access to the configuration without exposing the types of any package.</summary>
internal static class ClusterConfiguration
{
    /// <summary>The environment variable that names the default configuration file.</summary>
    public const string FileVariable = "PGCLUSTER_CONFIG_FILE";

    /// <summary>True when the environment names a configuration file or a cluster.</summary>
    public static bool IsInEnvironment =>
        ((string[])[FileVariable, "PGCLUSTER_CLUSTER_NAME"]).Any(v => Environment.GetEnvironmentVariable(v) is { Length: > 0 });

    /// <summary>The options that can be given outside of a file, each with its default as it would be given there.</summary>
    public static IEnumerable<(string Path, string Default, string Help)> Options =>
        ConfigSchema.Options.Where(o => !o.IsInArray)
            .Select(o => (o.Path, (o.DefaultText ?? "").Trim('[', ']').Replace("\"", "", StringComparison.Ordinal), o.Help));

    /// <summary>Reads the names in a file, without contacting the cluster.</summary>
    /// <exception cref="PgClusterException"><see cref="Reason.InvalidConfiguration"/>.</exception>
    public static (string Cluster, IEnumerable<string> Nodes, IEnumerable<string> Poolers) ReadNames(string configFile)
    {
        var config = Load(configFile, null).Config;
        return (config.Name, config.Nodes.Select(n => n.Name), config.Poolers.Select(p => p.Name));
    }

    /// <summary>The effective configuration: flag, then environment, then file, then default.</summary>
    /// <exception cref="PgClusterException"><see cref="Reason.InvalidConfiguration"/>.</exception>
    internal static LoadedConfig Load(string? configFile, IReadOnlyDictionary<string, string>? overrides)
    {
        var loaded = ConfigLoader.Load(configFile ?? Environment.GetEnvironmentVariable(FileVariable), null, overrides);
        return loaded.Config.HasSites ? loaded with { Config = new SiteFiles(loaded.Config.Name).Apply(loaded.Config) } : loaded;
    }
}
