using System.Text.Json;

namespace PgCluster.Engine.State;

/// <summary>
/// Value of <c>/leader</c>: the node that may run as a primary. It stands in the store before that node's server may accept writes, under a
/// lease that ends by itself when its agent dies.
/// </summary>
/// <param name="Timeline">The timeline it leads on.</param>
/// <param name="Term">Tells this term of leadership from every other.</param>
/// <param name="YieldsTo">
/// The operation the leader has stopped its server for, cleanly: that operation's target may take the leadership over. Null while it leads.
/// </param>
internal sealed record LeaderRecord(string Node, int Timeline, string Term, string? YieldsTo = null)
{
    /// <summary>As JSON, as it stands in the store.</summary>
    public string ToJson() => JsonSerializer.Serialize(this, EngineJson.Default.LeaderRecord);

    /// <summary>Reads <see cref="ToJson"/>'s text; null when it is not that.</summary>
    public static LeaderRecord? FromJson(string? json) => EngineJson.Read(json, EngineJson.Default.LeaderRecord);
}

/// <summary>
/// Value of <c>/leader-beat</c>, which a leader writes again and again in its term: whoever sees no new one for the length of the lease
/// knows that the leader has stopped, whatever the store's own clock says of the lease. The store starts every lease anew when its leader
/// changes, as it does when it was on the host that was lost.
/// </summary>
/// <param name="Term">The term that sends it.</param>
/// <param name="TtlSeconds">Length of the leader's lease in seconds, as the leader has it.</param>
internal sealed record LeaderHeartbeat(string Term, double TtlSeconds)
{
    /// <summary>As JSON, as it stands in the store.</summary>
    public string ToJson() => JsonSerializer.Serialize(this, EngineJson.Default.LeaderHeartbeat);

    /// <summary>Reads <see cref="ToJson"/>'s text; null when it is not that.</summary>
    public static LeaderHeartbeat? FromJson(string? json) => EngineJson.Read(json, EngineJson.Default.LeaderHeartbeat);
}
