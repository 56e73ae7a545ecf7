using System.Text.Json.Serialization;

namespace PgCluster.Engine.Cluster;

/// <summary>
/// Value of <c>/standby-lease</c>: the leader's commitment to have its server frozen unless enough of these grants are renewed. A grant is
/// a random id, which its standby returns for every renewal until it revokes the grant or its agent exits.
/// </summary>
/// <param name="Term">The term for which the record is valid.</param>
/// <param name="Grants">The grant of each standby, by node. Empty while the lease is withdrawn.</param>
internal sealed record StandbyLeaseRecord(string Term, IReadOnlyDictionary<string, string> Grants) : IKeyedRecord
{
    /// <summary>The renewals that the leader needs. Together with the leader, they are a majority.</summary>
    [JsonIgnore]
    public int RenewalsNeeded => (Grants.Count + 1) / 2;

    /// <summary>True if so many grants are revoked that the leader can never renew the lease again.</summary>
    public bool IsRevokedBy(IReadOnlyCollection<string> revoked) => Grants.Values.Count(grant => !revoked.Contains(grant)) < RenewalsNeeded;

    public static string Key => StoreKeys.StandbyLease;

    /// <summary>Parses the output of ToJson; null for any other text.</summary>
    public static StandbyLeaseRecord? FromJson(string? json) =>
        EngineJson.Read(json, EngineJson.Default.StandbyLeaseRecord) is { Term: not null, Grants: not null } record ? record : null;
}
