namespace PgCluster.Engine.Cluster;

/// <summary>How to stop a server: pg_ctl's modes without smart, which waits for clients for ever.</summary>
internal enum ShutdownMode
{
    /// <summary>
    /// Terminates sessions, and waits until the standbys have the shutdown checkpoint. It does not wait for the archiver.
    /// </summary>
    Fast = 0,

    /// <summary>Stops at once. The next start performs crash recovery.</summary>
    Immediate,

    /// <summary>
    /// As <see cref="Fast"/> for a primary, but the call returns once the shutdown checkpoint is written. The postmaster may still be
    /// sending WAL then.
    /// </summary>
    UntilCheckpoint,

    /// <summary>As <see cref="Fast"/>, but waits for the archiver too.</summary>
    UntilArchived,
}

/// <summary>Where a standby streams from.</summary>
/// <param name="Name">The upstream node's name.</param>
/// <param name="Slot">An existing physical slot for primary_slot_name; empty for none, null to keep the setting.</param>
internal sealed record UpstreamAddress(string Name, string Host, int Port, string? Slot = null);

/// <summary>A standby that was disconnected from its upstream.</summary>
/// <param name="Timeline">Timeline it received last.</param>
/// <param name="ReceivedLsn">The end of its flushed WAL. It has acknowledged nothing beyond, and will not.</param>
/// <param name="ReplayedLsn">Its replay position at that moment. Replay continues, and a promotion waits for its end.</param>
internal sealed record DetachedStandby(int Timeline, Lsn ReceivedLsn, Lsn ReplayedLsn)
{
    /// <summary>True if its startup process hangs. Its WAL counts in an election, but it cannot be promoted.</summary>
    public bool IsStalled { get; init; }
}

/// <summary>The result of a rewind or a base backup.</summary>
/// <param name="Changed">False when pg_rewind found that no rewind was required.</param>
/// <param name="KeptDirectory">The directory with the discarded data; null when nothing was kept.</param>
internal sealed record RejoinResult(bool Changed, string? KeptDirectory)
{
    /// <summary>Where the new files came from, such as "a base backup of pg01"; null after a rewind.</summary>
    public string? Source { get; init; }
}

/// <summary>What pg_control says after a stop.</summary>
/// <param name="Clean">True when the server shut down cleanly.</param>
/// <param name="CheckpointLsn">Where the latest checkpoint record begins: after a clean stop, the shutdown checkpoint.</param>
/// <param name="Timeline">Its timeline.</param>
internal sealed record PostgresShutdown(bool Clean, Lsn CheckpointLsn, int Timeline);
