namespace PgCluster.Engine.Configuration;

/// <summary>The methods that an agent may use automatically to rejoin its node as a standby.</summary>
internal sealed record RejoinConfig
{
    /// <summary>True when pg_rewind may discard WAL that only this node has.</summary>
    public bool Rewind { get; init; } = true;

    /// <summary>True when a base backup may replace the data directory as a last resort.</summary>
    public bool BaseBackup { get; init; } = true;

    /// <summary>True to keep the discarded data beside the data directory.</summary>
    public bool KeepCopy { get; init; }

    /// <summary>Bytes of disk space for the WAL that rewinds and base backups discard.</summary>
    public long KeepWalLimit { get; init; } = 1L << 30;

    /// <summary>Physical replication slots of other programs that every node keeps.</summary>
    public ConfigList<string> ExternalSlots { get; init; } = [];

    /// <summary>
    /// True when every server keeps WAL for every other node in a physical replication slot, and standbys stream through theirs.
    /// </summary>
    public bool Slots { get; init; } = true;

    /// <summary>
    /// True to enable failover for logical slots, so that standbys synchronize them. Needs PostgreSQL 17 and <see cref="Slots"/>.
    /// </summary>
    public bool LogicalSlots { get; init; } = true;

    /// <summary>Bytes of WAL that the leader keeps for a node which does not stream; beyond that its slot is dropped.</summary>
    public long SlotWalLimit { get; init; } = 16L << 30;
}
