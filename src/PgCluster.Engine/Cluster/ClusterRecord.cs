using System.Text.Json.Serialization;

namespace PgCluster.Engine.Cluster;

/// <summary>
/// Value of <c>/cluster</c>: the cluster's identity, and the policy of its nodes. The initialization or the first leader creates it. Only
/// an operator changes the identity. An agent does not touch a server that has another system identifier.
/// </summary>
/// <param name="SystemIdentifier">The identifier that initdb generated. It is the same on every server of the cluster.</param>
/// <param name="InitializedAt">When it was written, by the writer's clock.</param>
/// <param name="By">Who wrote it: user@host, or an agent.</param>
internal sealed record ClusterRecord(string SystemIdentifier, string Name, DateTimeOffset InitializedAt, string By) : IKeyedRecord
{
    /// <summary>
    /// Rises whenever an operator replaces the cluster's data. WAL of a later incarnation is newer, whatever its timeline is. This and the
    /// next two properties are null in a record of version 0.2.0 or earlier, until a leader completes it.
    /// </summary>
    public int? Incarnation { get; init; }

    /// <summary>The major version of PostgreSQL.</summary>
    public int? MajorVersion { get; init; }

    /// <summary>See <see cref="ClusterPolicy"/>. <see cref="ClusterState.Policy"/> says whether it is in force.</summary>
    public IReadOnlyDictionary<string, string>? Policy { get; init; }

    [JsonIgnore]
    public int NextIncarnation => (Incarnation ?? 1) + 1;

    /// <summary>The member slots from before the adoption, which the agents replace; null when there were none.</summary>
    public IReadOnlyList<FormerSlot>? FormerSlots { get; init; }

    /// <summary>The logical slots of which the standbys drop the former manager's copies; null when there were none.</summary>
    public IReadOnlyList<string>? CopiedSlots { get; init; }

    /// <summary>The system identifier that an operator has replaced with this one; null for the cluster's first.</summary>
    public string? Replaces { get; init; }

    /// <summary>
    /// The identity that an agent acts on, given the one that it remembers and the one in etcd. The agent keeps the remembered one when
    /// etcd loses the key, or when another cluster is initialized under the same key. It accepts another system identifier only from a
    /// record that has <see cref="Replaces"/>, which only an operator's command writes.
    /// </summary>
    public static ClusterRecord? InForce(ClusterRecord? known, ClusterRecord? stored)
    {
        if (stored is null)
        {
            return known;
        }

        var isAnotherCluster = known is not null && known.IsForeign(stored.SystemIdentifier);
        var isReplacementByOperator = stored.Replaces is not null;
        return isAnotherCluster && !isReplacementByOperator ? known : stored;
    }

    /// <summary>
    /// True when this identity has replaced the other one. The times are compared too, because a cluster that was initialized again later
    /// has a low incarnation, and is newer nevertheless.
    /// </summary>
    public bool Succeeds(ClusterRecord? other) =>
        Incarnation > other?.Incarnation && IsForeign(other.SystemIdentifier) && InitializedAt >= other.InitializedAt;

    /// <summary>True when that system identifier is known and not this cluster's.</summary>
    public bool IsForeign(string? systemIdentifier) => systemIdentifier is not null && systemIdentifier != SystemIdentifier;

    public static string Key => StoreKeys.Cluster;
}
