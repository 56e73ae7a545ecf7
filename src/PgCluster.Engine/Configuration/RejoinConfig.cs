namespace PgCluster.Engine.Configuration;

/// <summary>What an agent may do by itself to bring its node back as a standby.</summary>
internal sealed record RejoinConfig
{
    /// <summary>True when WAL that only this node has may be taken back (pg_rewind).</summary>
    public bool Rewind { get; init; } = true;

    /// <summary>True when a new base backup may replace the data directory, where nothing less helps.</summary>
    public bool BaseBackup { get; init; } = true;

    /// <summary>True when what is discarded is kept beside the data directory.</summary>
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
    /// True when logical slots go along with a failover, from PostgreSQL 17 on: they are marked for it, and standbys copy them. Needs
    /// <see cref="Slots"/>.
    /// </summary>
    public bool LogicalSlots { get; init; } = true;

    /// <summary>Bytes of WAL that the leader keeps for a node which does not stream; beyond that its slot is dropped.</summary>
    public long SlotWalLimit { get; init; } = 16L << 30;
}
