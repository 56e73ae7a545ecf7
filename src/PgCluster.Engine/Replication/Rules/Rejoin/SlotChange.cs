namespace PgCluster.Engine.Replication;

/// <summary>One change of a physical replication slot. A slot that is in use is never changed.</summary>
internal abstract record SlotChange(string Slot)
{
    /// <summary>Creates the slot, which retains WAL at once.</summary>
    public sealed record Create(string Slot) : SlotChange(Slot);

    public sealed record Drop(string Slot) : SlotChange(Slot);

    /// <summary>Drops a logical slot on a standby, unless it is active or synchronized.</summary>
    public sealed record DropCopy(string Slot) : SlotChange(Slot);

    /// <summary>Advances the slot to <paramref name="To"/>, or as far as the server has WAL.</summary>
    public sealed record Advance(string Slot, Lsn To) : SlotChange(Slot);

    /// <summary>
    /// Clears the slot's xmin and catalog_xmin and keeps its restart_lsn; see <see cref="Engine.Replication.SlotHorizon"/>.
    /// </summary>
    public sealed record ClearXmin(string Slot) : SlotChange(Slot);
}
