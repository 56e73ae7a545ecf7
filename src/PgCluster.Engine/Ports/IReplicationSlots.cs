using PgCluster.Engine.Configuration;
using PgCluster.Engine.Rules;
using PgCluster.Engine.State;

namespace PgCluster.Engine.Ports;

/// <summary>The replication slots of the local server.</summary>
internal interface IReplicationSlots
{
    /// <summary>
    /// Makes the physical slots of these nodes that are missing, so that WAL is kept for them from now on, and drops those of ours
    /// (<see cref="SlotName.Prefix"/>) that belong to none of them. On primary and standby. A slot that lost its WAL is made anew.
    /// </summary>
    /// <param name="nodes">The nodes that may stream from this server.</param>
    /// <exception cref="PgClusterException"><see cref="Reason.InvalidArgument"/> when two nodes would share a slot.</exception>
    Task EnsureSlotsAsync(IReadOnlyCollection<string> nodes, CancellationToken cancellationToken);

    /// <summary>
    /// Moves the unused slots of ours forward on a standby, so that they keep no more than they must: to where the primary's slot of the
    /// same name is, or, where that has none, to this server's own latest restart point.
    /// </summary>
    /// <param name="primarySlots">The primary's slots.</param>
    Task AdvanceSlotsAsync(IReadOnlyList<ReplicationSlot> primarySlots, CancellationToken cancellationToken);

    /// <summary>Makes one change. Returns false when the slot is in use or the change no longer applies.</summary>
    Task<bool> ChangeSlotAsync(SlotChange change, CancellationToken cancellationToken);

    /// <summary>
    /// Marks a logical slot of a primary, so that its standbys copy it (PostgreSQL 17 and later). That needs a moment without its consumer,
    /// whose connection is ended for it.
    /// </summary>
    Task MarkLogicalSlotAsync(string slot, CancellationToken cancellationToken);

    /// <summary>
    /// Drops the logical slots that a standby has from its time as a primary, and returns their names: nobody reads them any more, so they
    /// would keep WAL for ever, and no copy could take their place.
    /// </summary>
    Task<IReadOnlyList<string>> DropFormerSlotsAsync(CancellationToken cancellationToken);
}
