namespace PgCluster.Engine.Node;

internal static partial class JobKinds
{
    /// <summary>A step of a major upgrade, while the servers are stopped.</summary>
    public const string Upgrade = "major upgrade";

    /// <summary>Puts the directory of the cluster's major version in the place of the data directory.</summary>
    public const string VersionSwap = "version swap";
}
