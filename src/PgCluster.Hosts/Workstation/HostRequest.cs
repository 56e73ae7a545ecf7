namespace PgCluster.Hosts;

/// <summary>The arguments that all operations on hosts have.</summary>
/// <param name="Folder">The cluster directory.</param>
/// <param name="Packages">The package files of pgcluster that may be installed.</param>
internal sealed record HostRequest(string Folder, IReadOnlyList<string> Packages, string Why, string Actor)
{
    /// <summary>The hosts that are down, and are not contacted.</summary>
    public IReadOnlyList<string> Excluded { get; init; } = [];

    /// <exception cref="PgClusterException"><see cref="Reason.InvalidArgument"/>.</exception>
    public static string FolderOf(string? configFile) => Path.GetFileName(configFile) == "cluster.toml"
        ? Path.GetDirectoryName(configFile)!
        : throw NoDirectory();

    public static PgClusterException NoDirectory() => new(
        Reason.InvalidArgument,
        "this command requires the cluster's CA keys; connect with the cluster.toml in the directory that New-PgCluster created")
    {
        Remedy = "if that directory is lost, run Update-PgCluster -NewCredentials -Path DIRECTORY -FromHost HOST, and connect with it; "
            + "for a cluster that was built by hand, create the directory with New-PgCluster -Adopt",
    };
}
