using System.Text.Json;
using System.Text.Json.Serialization;

namespace PgCluster.Engine.State;

/// <summary>Value of <c>/last-leader</c>: what outlives the lease, written with it and kept up by the leader.</summary>
/// <param name="Node">The node that led last.</param>
/// <param name="Timeline">Its timeline.</param>
/// <param name="Term">Its term.</param>
/// <param name="Lsn">
/// How far it had written when it last said so: what a takeover without a synchronous standby may lose is counted from there.
/// </param>
/// <param name="Left">Why it gave the leadership back; null while it leads, and when its lease ended without a word.</param>
/// <param name="Unguarded">
/// True while nothing stops its server when its lease ends, because nobody was to take over: then its end does not prove that the server
/// has stopped.
/// </param>
internal sealed record LastLeader(string Node, int Timeline, string Term, Lsn? Lsn = null, string? Left = null, bool Unguarded = false)
{
    /// <summary>
    /// WAL that its server had flushed. A data directory with less has gone back in time. Null until it has run as the primary.
    /// </summary>
    public Lsn? Flushed { get; init; }

    /// <summary>WAL that as many standbys as a commit waits for had replayed. A standby with less lacks acknowledged commits.</summary>
    public Lsn? Replicated { get; init; }

    /// <summary>The highest timeline of an earlier leader. WAL that only such a leader wrote may be discarded. Null when unknown.</summary>
    public int? ReplacedTimeline { get; init; }

    /// <summary>Why its server may have acknowledged commits that no standby has; null when no reason is known.</summary>
    public IReadOnlyList<string>? DurabilityGaps { get; init; }

    /// <summary>
    /// True when the end of its lease does not prove that its server has stopped: nothing was to stop it, and it has not given the
    /// leadership back, which it does only after it has stopped.
    /// </summary>
    [JsonIgnore]
    public bool MayStillRun => Unguarded && Left is null;

    /// <summary>Whether a node may be elected after it: where it may still run nobody but itself, or the two would run at once.</summary>
    public bool MayBeReplacedBy(string node) => !MayStillRun || node == Node;

    /// <summary>
    /// The timeline of a promotion: above the standby's own, and above that of every earlier leader, even one it never heard of.
    /// </summary>
    public static int NextTimeline(int own, LastLeader? last) =>
        Math.Max(own, Math.Max(last?.Timeline ?? 0, last?.ReplacedTimeline ?? 0)) + 1;

    /// <summary>The record with which a node begins a term on a new timeline.</summary>
    /// <param name="previous">The record that it replaces; null when there is none.</param>
    public static LastLeader Promoted(string node, int timeline, Lsn? lsn, LastLeader? previous) => new(node, timeline, "", lsn)
    {
        ReplacedTimeline = previous is null ? null : Math.Max(previous.Timeline, previous.ReplacedTimeline ?? 0),
        Replicated = previous?.Replicated <= lsn ? previous.Replicated : null,
    };

    /// <summary>The record with which a node begins a term with the server it has. What is on record of that server stays.</summary>
    /// <param name="previous">The record that it replaces; null when there is none.</param>
    public static LastLeader Resumed(string node, int timeline, Lsn? lsn, LastLeader? previous) =>
        previous is not null && previous.Node == node && previous.Timeline >= timeline
            ? previous with { Lsn = lsn > previous.Lsn ? lsn : previous.Lsn ?? lsn, Left = null }
            : Promoted(node, timeline, lsn, previous);

    /// <summary>As JSON, as it stands in the store.</summary>
    public string ToJson() => JsonSerializer.Serialize(this, EngineJson.Default.LastLeader);

    /// <summary>Reads <see cref="ToJson"/>'s text; null when it is not that.</summary>
    public static LastLeader? FromJson(string? json) => EngineJson.Read(json, EngineJson.Default.LastLeader);
}
