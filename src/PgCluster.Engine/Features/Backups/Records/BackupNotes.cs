using PgCluster.Engine.Access;
using PgCluster.Engine.Features.Settings;

namespace PgCluster.Engine.Features.Backups;

/// <summary>
/// Identifies the cluster that writes to a stanza. The system identifier is not enough for that, because a cluster on copied disks has the
/// same one.
/// </summary>
/// <param name="InitializedAt">See <see cref="ClusterRecord.InitializedAt"/>.</param>
/// <param name="Places">See <see cref="NodeReport.Place"/>.</param>
internal sealed record StanzaOwner(DateTimeOffset InitializedAt, string[] Addresses, string[] Places) : IJsonRecord
{
    /// <summary>
    /// True if at least two of the three properties match. The same cluster changes in one of them when it loses its etcd, gets new
    /// addresses or moves to new machines. A copy differs in at least two.
    /// </summary>
    public bool IsSameAs(StanzaOwner other) =>
        new[] { InitializedAt == other.InitializedAt, Addresses.Intersect(other.Addresses).Any(), Places.Intersect(other.Places).Any() }
            .Count(isSame => isSame) >= 2;
}

/// <summary>What new hosts need besides the data. It is stored with the newest backup, and may contain secrets.</summary>
/// <param name="Rules">The rules of pg_hba.conf that are not generated; null if the file cannot be managed.</param>
/// <param name="AllowFrom">postgres.allow_from.</param>
internal sealed record ClusterManifest(
    SettingValues Settings, IReadOnlyList<string>? Rules, IReadOnlyList<string> AllowFrom, DatabaseNeeds Needs) : IJsonRecord
{
    /// <summary>The lines of pg_ident.conf; null if the file cannot be read, and from version 0.4.0.</summary>
    public IReadOnlyList<string>? UserMaps { get; init; }
}
