namespace PgCluster.Engine.Rules;

/// <summary>The values of <see cref="NodeJob.Kind"/>.</summary>
internal static class JobKinds
{
    /// <summary>Starts the server, and lasts as long as its crash recovery.</summary>
    public const string Start = "start";

    public const string Rewind = "rewind";

    public const string BaseBackup = "base backup";

    /// <summary>Puts a restored copy in the place of the data directory.</summary>
    public const string Restore = "restore";

    /// <summary>A step of a major upgrade, while the servers are stopped.</summary>
    public const string Upgrade = "major upgrade";

    /// <summary>Puts the directory of the cluster's major version in the place of the data directory.</summary>
    public const string VersionSwap = "version swap";

    /// <summary>True when the job only starts the server. Every other job owns the data directory until it finishes.</summary>
    public static bool OnlyStarts(this NodeJob job) => job is { Kind: Start, Upstream: null };
}
