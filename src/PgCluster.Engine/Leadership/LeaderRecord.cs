using System.Text.Json;
using System.Text.Json.Serialization;

namespace PgCluster.Engine.Leadership;

/// <summary>
/// Value of <c>/leader</c>: the node that may run as a primary. It stands in the store before that node's server may accept writes, under a lease
/// that ends by itself when its agent dies.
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
/// Value of <c>/leader-beat</c>, which a leader writes again and again in its term: whoever sees no new one for the length of the lease knows that the leader has stopped, whatever the store's own
/// clock says of the lease. The store starts every lease anew when its leader changes, as it does when it was on the host that was lost.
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

/// <summary>Value of <c>/last-leader</c>: what outlives the lease, written with it and kept up by the leader.</summary>
/// <param name="Node">The node that led last.</param>
/// <param name="Timeline">Its timeline.</param>
/// <param name="Term">Its term.</param>
/// <param name="Lsn">How far it had written when it last said so: what a takeover without a synchronous standby may lose is counted from there.</param>
/// <param name="Left">Why it gave the leadership back; null while it leads, and when its lease ended without a word.</param>
/// <param name="Unguarded">
/// True while nothing stops its server when its lease ends, because nobody was to take over: then its end does not prove that the server has stopped.
/// </param>
internal sealed record LastLeader(string Node, int Timeline, string Term, Lsn? Lsn = null, string? Left = null, bool Unguarded = false)
{
    /// <summary>
    /// True when the end of its lease does not prove that its server has stopped: nothing was to stop it, and it has not given the leadership back, which it does only after it has stopped.
    /// </summary>
    [JsonIgnore]
    public bool MayStillRun => Unguarded && Left is null;

    /// <summary>Whether a node may be elected after it: where it may still run nobody but itself, or the two would run at once.</summary>
    public bool MayBeReplacedBy(string node) => !MayStillRun || node == Node;

    /// <summary>As JSON, as it stands in the store.</summary>
    public string ToJson() => JsonSerializer.Serialize(this, EngineJson.Default.LastLeader);

    /// <summary>Reads <see cref="ToJson"/>'s text; null when it is not that.</summary>
    public static LastLeader? FromJson(string? json) => EngineJson.Read(json, EngineJson.Default.LastLeader);
}
