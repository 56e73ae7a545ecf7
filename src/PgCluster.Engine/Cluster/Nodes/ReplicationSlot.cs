namespace PgCluster.Engine.Cluster;

/// <summary>A row of pg_replication_slots.</summary>
/// <param name="Name">slot_name.</param>
/// <param name="Logical">True for a logical slot.</param>
/// <param name="Active">In use now.</param>
/// <param name="Synced">PostgreSQL 17 or later. On a primary, a failover slot. On a standby, a fully synchronized slot.</param>
internal sealed record ReplicationSlot(string Name, bool Logical, bool Active, bool Synced)
{
    /// <summary>The oldest WAL it keeps; null when it keeps none, or lost it to max_slot_wal_keep_size.</summary>
    public Lsn? RestartLsn { get; init; }

    /// <summary>Age in transactions of the older of xmin and catalog_xmin; null when the slot has neither.</summary>
    public long? XminAge { get; init; }
}
