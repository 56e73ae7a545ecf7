namespace PgCluster.Engine.Replication;

/// <summary>
/// Replaces the former slots of an adopted cluster, through which its standbys streamed before the adoption, with PgCluster's slots. Each
/// agent moves its standby to the new slot, and drops the former slots on its own server.
/// </summary>
internal static class FormerSlotRule
{
    // After this time the names are free again: a slot that an operator creates later must not be dropped.
    private static readonly TimeSpan RecordLifetime = TimeSpan.FromDays(1);

    /// <summary>The slots that are still to be replaced.</summary>
    public static IReadOnlyList<FormerSlot> Pending(ClusterRecord? cluster, DateTimeOffset now) =>
        cluster?.FormerSlots is { } slots && now - cluster.InitializedAt < RecordLifetime ? slots : [];

    /// <summary>The logical slots whose copies are still to be dropped.</summary>
    public static IReadOnlyList<string> PendingCopies(ClusterRecord? cluster, DateTimeOffset now) =>
        cluster?.CopiedSlots is { } slots && now - cluster.InitializedAt < RecordLifetime ? slots : [];

    /// <summary>
    /// The former manager's copies of these logical slots on a server. PostgreSQL cannot synchronize a slot while such a copy has its name.
    /// A slot on the primary is the original, and an active one has a consumer.
    /// </summary>
    public static IEnumerable<string> CopiesOn(PostgresStatus server, IReadOnlyList<string> copied) => server.Role == NodeRole.Standby
        ? server.Slots.Where(s => s is { Logical: true, Active: false, Synced: false }).Select(s => s.Name).Intersect(copied)
        : [];

    /// <summary>The copies that this server can drop. It keeps them while there is no leader, because it may be promoted.</summary>
    /// <param name="leaderSlots">The leader's slots; null when this server is the leader, or there is none.</param>
    public static IEnumerable<SlotChange> ChangesOfCopies(
        IReadOnlyList<string> copied, PostgresStatus server, IReadOnlyList<ReplicationSlot>? leaderSlots) =>
        leaderSlots is null ? [] : CopiesOn(server, copied).Select(name => new SlotChange.DropCopy(name));

    /// <summary>True when the standby streams through a former slot and the leader has PgCluster's slot for it.</summary>
    public static bool MustMove(
        IReadOnlyList<FormerSlot> former, string self, PostgresStatus standby, IReadOnlyList<ReplicationSlot> leaderSlots) =>
        former.Any(s => s.Name == standby.UpstreamSlot) && SlotRule.HasSlotOf(self, leaderSlots);

    /// <summary>
    /// The inactive former slots that this server can drop. The leader keeps one until its standby streams through the new slot and has
    /// reached that slot's position, because the new slot may start after WAL that the standby still needs. A standby keeps its copy until
    /// the leader has dropped the original.
    /// </summary>
    /// <param name="leaderSlots">The leader's slots; null when this server is the leader.</param>
    public static IEnumerable<SlotChange> Changes(
        IReadOnlyList<FormerSlot> former, string self, PostgresStatus server, IReadOnlyList<ReplicationSlot>? leaderSlots)
    {
        return former.Where(slot => server.Slots.Any(s => s is { Logical: false, Active: false } && s.Name == slot.Name))
            .Where(IsUnneeded)
            .Select(slot => new SlotChange.Drop(slot.Name));

        bool IsUnneeded(FormerSlot slot)
        {
            if (leaderSlots is not null)
            {
                // This server is a standby, and the slot is its copy.
                return leaderSlots.All(s => s.Name != slot.Name);
            }

            // This server is the leader. No standby needs a slot that no node has used, or that the leader itself used as a standby.
            return slot.UsedBy is not { } node || node == self || HasMoved(node);
        }

        bool HasMoved(string node) => server.Standbys.FirstOrDefault(s => s.Name == node)?.FlushLsn is { } flushed
            && server.Slots.Any(s => s.Name == SlotName.Of(node) && s.Active && s.RestartLsn <= flushed);
    }
}
