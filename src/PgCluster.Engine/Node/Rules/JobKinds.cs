namespace PgCluster.Engine.Node;

/// <summary>The values of <see cref="NodeJob.Kind"/>.</summary>
internal static partial class JobKinds
{
    /// <summary>Starts the server, and lasts as long as its crash recovery.</summary>
    public const string Start = "start";

    public const string Rewind = "rewind";

    public const string BaseBackup = "base backup";

    /// <summary>True when the job only starts the server. Every other job owns the data directory until it finishes.</summary>
    public static bool OnlyStarts(this NodeJob job) => job is { Kind: Start, Upstream: null };
}
