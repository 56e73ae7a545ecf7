namespace PgCluster.Engine.Replication;

/// <summary>Replaces the member slots of an adopted cluster with PgCluster's: each agent moves its standby and drops its copies.</summary>
internal static class FormerSlotRule
{
    // After this time the names are free again: a slot that an operator creates later must not be dropped.
    private static readonly TimeSpan RecordLifetime = TimeSpan.FromDays(1);

    /// <summary>The slots that are still to be replaced.</summary>
    public static IReadOnlyList<FormerSlot> Pending(ClusterRecord? cluster, DateTimeOffset now) =>
        cluster?.FormerSlots is { } slots && now - cluster.InitializedAt < RecordLifetime ? slots : [];

    /// <summary>True when the standby streams through a former slot and the leader has PgCluster's slot for it.</summary>
    public static bool MustMove(
        IReadOnlyList<FormerSlot> former, string self, PostgresStatus standby, IReadOnlyList<ReplicationSlot> leaderSlots) =>
        former.Any(s => s.Name == standby.UpstreamSlot) && SlotRule.HasSlotOf(self, leaderSlots);

    /// <summary>
    /// The former slots that this server can drop. The leader waits until the standby streams through its new slot, which may start after
    /// the WAL that the standby needs. A standby waits for the leader.
    /// </summary>
    /// <param name="leaderSlots">The leader's slots; null when this server is the leader.</param>
    public static IEnumerable<SlotChange> Changes(
        IReadOnlyList<FormerSlot> former, string self, PostgresStatus server, IReadOnlyList<ReplicationSlot>? leaderSlots)
    {
        return former.Where(slot => server.Slots.Any(s => s is { Logical: false, Active: false } && s.Name == slot.Name))
            .Where(slot => leaderSlots?.All(s => s.Name != slot.Name) ?? (slot.UsedBy is not { } node || node == self || HasMoved(node)))
            .Select(slot => new SlotChange.Drop(slot.Name));

        bool HasMoved(string node) => server.Standbys.FirstOrDefault(s => s.Name == node)?.FlushLsn is { } flushed
            && server.Slots.Any(s => s.Name == SlotName.Of(node) && s.Active && s.RestartLsn <= flushed);
    }
}
