namespace PgCluster.Engine.Node;

/// <summary>The PostgreSQL settings that the agent writes to postgresql.auto.conf. It writes no others.</summary>
internal static class AgentSettings
{
    /// <summary>Their values follow from the node's address and role, so no value can apply to a whole cluster.</summary>
    public static IReadOnlySet<string> Owned { get; } = new HashSet<string>(StringComparer.OrdinalIgnoreCase)
    {
        "port", "primary_conninfo", "primary_slot_name",
        "synchronous_standby_names", "synchronized_standby_slots", "sync_replication_slots",
        "recovery_target", "recovery_target_action", "recovery_target_lsn", "recovery_target_name", "recovery_target_time",
        "recovery_target_timeline", "recovery_target_xid",
    };

    /// <summary>The operator chooses their values. The agent changes one only where the cluster would not work otherwise.</summary>
    public static IReadOnlySet<string> Adjusted { get; } = new HashSet<string>(StringComparer.OrdinalIgnoreCase)
    {
        // A base backup includes the upstream's listen address and name.
        "listen_addresses", "cluster_name",

        // Suspended during a failover or an operation. Like the next two, it is also set when the agent manages the WAL archive.
        "restore_command", "archive_command", "archive_mode",

        // Needed by a standby that synchronizes logical slots.
        "hot_standby_feedback", "wal_level",

        // A standby does not start with lower values than its primary.
        "max_connections", "max_locks_per_transaction", "max_prepared_transactions", "max_wal_senders", "max_worker_processes",
    };

    /// <summary>PostgreSQL before <see cref="Engine.Replication.LogicalSlots.FirstVersion"/> does not start with these.</summary>
    public static IReadOnlyList<string> SlotSynchronization { get; } = ["synchronized_standby_slots", "sync_replication_slots"];

    public static bool MayWrite(string name) => Owned.Contains(name) || Adjusted.Contains(name);
}
