using System.Text.Json;

namespace PgCluster.Engine.State;

/// <summary>
/// Value of <c>/cluster</c>: which database system this cluster is. The first leader or the initialization writes it, and only an
/// operator replaces it. A server with another system identifier is not of this cluster, and its agent leaves it alone.
/// </summary>
/// <param name="SystemIdentifier">PostgreSQL's system identifier, made by initdb and the same on every server of the cluster.</param>
/// <param name="InitializedAt">When it was written, by the writer's clock.</param>
/// <param name="By">Who wrote it: user@host, or an agent.</param>
internal sealed record ClusterIdentity(string SystemIdentifier, string Name, DateTimeOffset InitializedAt, string By)
{
    /// <summary>The member slots from before the adoption, which the agents replace; null when there were none.</summary>
    public IReadOnlyList<FormerSlot>? FormerSlots { get; init; }

    /// <summary>The system identifier that an operator has replaced with this one; null for the cluster's first.</summary>
    public string? Replaces { get; init; }

    /// <summary>
    /// The identity that an agent acts on. It keeps the one that it knows when etcd loses the key or another cluster is initialized under
    /// the same key, and changes it only for an operator's replacement.
    /// </summary>
    public static ClusterIdentity? InForce(ClusterIdentity? known, ClusterIdentity? stored) =>
        stored is { Replaces: not null } ? stored : known ?? stored;

    /// <summary>True when that system identifier is known and not this cluster's.</summary>
    public bool IsForeign(string? systemIdentifier) => systemIdentifier is not null && systemIdentifier != SystemIdentifier;

    /// <summary>Serializes the record for etcd.</summary>
    public string ToJson() => JsonSerializer.Serialize(this, EngineJson.Default.ClusterIdentity);

    /// <summary>Parses the output of <see cref="ToJson"/>; null for any other text.</summary>
    public static ClusterIdentity? FromJson(string? json) => EngineJson.Read(json, EngineJson.Default.ClusterIdentity);
}
