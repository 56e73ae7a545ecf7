using System.Text.RegularExpressions;

namespace PgCluster.Engine.Replication;

/// <summary>
/// Preserves logical slots across a failover. From PostgreSQL 17 on, standbys synchronize failover slots, and the agents apply the required
/// settings. Earlier versions lose the slots.
/// </summary>
internal static partial class LogicalSlots
{
    /// <summary>The first major version whose standbys copy logical slots.</summary>
    public const int FirstVersion = 17;

    // From this version on, a logical slot enables logical decoding with wal_level = replica.
    private const int DecodesAtReplicaLevel = 19;

    // Logical consumers receive a transaction only when the standbys whose slots this setting lists have it. Otherwise a consumer could be
    // ahead of the next primary after a crash, and would skip what that primary writes at those positions.
    private const string WaitedFor = "synchronized_standby_slots";

    /// <summary>The settings that this server lacks; empty when there is nothing to do.</summary>
    /// <param name="leaderSlots">The leader's slots; null when this server is the leader.</param>
    /// <param name="cascades">True for a cascading standby. PostgreSQL synchronizes slots only from the primary.</param>
    public static IReadOnlyDictionary<string, string> MissingSettings(
        ClusterConfig config, PostgresStatus server, IReadOnlyList<ReplicationSlot>? leaderSlots, bool cascades = false)
    {
        var wanted = new Dictionary<string, string>(StringComparer.Ordinal);
        if (!AreKept(config, server))
        {
            return wanted;
        }

        if (leaderSlots is null)
        {
            // This is the leader. Synchronous lists only slots that exist and are active, because any other would hold up all consumers.
            wanted[WaitedFor] = server.Slots.Any(s => s.Logical) ? string.Join(", ", Synchronous(server)) : "";
        }
        else if (cascades)
        {
            wanted["sync_replication_slots"] = "off";
        }
        else if (server.UpstreamSlot is { Length: > 0 } && leaderSlots.Any(s => s.Logical))
        {
            // This standby streams through a physical slot, as slot synchronization requires, and the leader has logical slots to copy.
            wanted["hot_standby_feedback"] = "on";
            var needsLevel = PostgresVersions.MajorOf(server.ServerVersion) < DecodesAtReplicaLevel;
            if (needsLevel)
            {
                wanted["wal_level"] = "logical";
            }

            // wal_level needs a restart. PostgreSQL 17.0 to 17.5 shuts down when slot synchronization starts before that.
            if (!needsLevel || server.ReplicationSettings.GetValueOrDefault("wal_level") == "logical")
            {
                wanted["sync_replication_slots"] = "on";
            }
        }

        // A setting is missing if the server reports another value for it, and no change of it is already waiting for a restart.
        return wanted.Where(s => server.ReplicationSettings.TryGetValue(s.Key, out var present) && present != s.Value
            && !server.PendingSettings.Any(p => p.Name == s.Key))
            .ToDictionary(StringComparer.Ordinal);
    }

    /// <summary>
    /// The leader's logical slots without failover enabled. Table synchronization slots are skipped, because their copy would restart.
    /// </summary>
    public static IEnumerable<string> Unmarked(ClusterConfig config, PostgresStatus leader) =>
        AreKept(config, leader)
            ? leader.Slots.Where(s => s is { Logical: true, Synced: false } && !TableCopy().IsMatch(s.Name)).Select(s => s.Name)
            : [];

    /// <summary>The primary's logical slots that would be lost if <paramref name="next"/> were promoted.</summary>
    public static IReadOnlyList<string> LostWith(PostgresStatus primary, PostgresStatus? next)
    {
        var copied = next?.Slots.Where(s => s is { Logical: true, Synced: true }).Select(s => s.Name).ToHashSet(StringComparer.Ordinal)
            ?? [];
        return [.. primary.Slots.Where(s => s.Logical && !copied.Contains(s.Name)).Select(s => s.Name)];
    }

    /// <summary>Whether this server's standbys can copy logical slots at all.</summary>
    public static bool CanBeCopied(PostgresStatus server) => PostgresVersions.MajorOf(server.ServerVersion) >= FirstVersion;

    /// <summary>Whether the agents have this server take part in the synchronization of logical slots.</summary>
    public static bool AreKept(ClusterConfig config, PostgresStatus server) =>
        config.Rejoin is { Slots: true, LogicalSlots: true } && CanBeCopied(server);

    /// <summary>The active physical slots of this server's synchronous standbys.</summary>
    private static IEnumerable<string> Synchronous(PostgresStatus server) => server.Standbys
        .Where(s => s.SyncState is SyncState.Sync or SyncState.Quorum)
        .Select(s => SlotName.Of(s.Name))
        .Where(name => server.Slots.Any(s => s is { Logical: false, Active: true } && s.Name == name))
        .Order(StringComparer.Ordinal);

    [GeneratedRegex("^pg_[0-9]+_sync_[0-9]+_[0-9]+$")]
    private static partial Regex TableCopy();
}
