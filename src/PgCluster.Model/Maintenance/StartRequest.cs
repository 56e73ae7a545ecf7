namespace PgCluster;

/// <summary>The options of a start of servers that are down.</summary>
/// <param name="Nodes">The names of the nodes.</param>
/// <param name="Timeout">How long to wait until they accept connections.</param>
/// <param name="Why">The reason to record in the history.</param>
/// <param name="Actor">The requesting user, as user@host.</param>
public sealed record StartRequest(IReadOnlyList<string> Nodes, TimeSpan Timeout, string Why, string Actor)
{
    internal static readonly TimeSpan DefaultTimeout = TimeSpan.FromMinutes(10);

    /// <summary>The names of the nodes.</summary>
    public IReadOnlyList<string> Nodes { get; init => field = ValueList.Of(value); } = ValueList.Of(Nodes);
}
