using PgCluster.Engine.Replication;

namespace PgCluster.Engine.Ports;

/// <summary>The replication slots of the local server.</summary>
internal interface IReplicationSlots
{
    /// <summary>
    /// Creates the missing physical slots for these nodes, and drops the other slots whose names start with <see cref="SlotName.Prefix"/>.
    /// Works on a primary and on a standby. A slot that has lost its WAL is recreated.
    /// </summary>
    /// <param name="nodes">The nodes that may stream from this server.</param>
    /// <exception cref="PgClusterException"><see cref="Reason.InvalidArgument"/> when two nodes would share a slot.</exception>
    Task EnsureSlotsAsync(IReadOnlyCollection<string> nodes, CancellationToken cancellationToken);

    /// <summary>
    /// Advances PgCluster's inactive slots on a standby, so that they retain no unneeded WAL. Each moves to the position of the primary's
    /// slot with the same name or, if there is none, to this server's latest restartpoint.
    /// </summary>
    /// <param name="primarySlots">The primary's slots.</param>
    Task AdvanceSlotsAsync(IReadOnlyList<ReplicationSlot> primarySlots, CancellationToken cancellationToken);

    /// <summary>Applies one change. Returns false if the slot is in use or the change no longer applies.</summary>
    Task<bool> ChangeSlotAsync(SlotChange change, CancellationToken cancellationToken);

    /// <summary>
    /// Enables failover for a logical slot on a primary, so that standbys synchronize it (PostgreSQL 17 and later). The slot must be
    /// inactive for that, so its consumer is disconnected.
    /// </summary>
    Task MarkLogicalSlotAsync(string slot, CancellationToken cancellationToken);

    /// <summary>
    /// Drops the logical slots that a standby kept from when it was the primary, and returns their names. They have no consumer, so they
    /// would retain WAL forever and block synchronized slots of the same name.
    /// </summary>
    Task<IReadOnlyList<string>> DropFormerSlotsAsync(CancellationToken cancellationToken);
}
