namespace PgCluster.Engine.Cluster;

/// <summary>How to stop a server: pg_ctl's modes without smart, which waits for clients for ever.</summary>
internal enum ShutdownMode
{
    /// <summary>Ends sessions, writes the shutdown checkpoint, waits until standbys have it. It does not wait for the archiver.</summary>
    Fast = 0,

    /// <summary>Ends at once; the next start recovers.</summary>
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
/// <param name="Host">Its host.</param>
/// <param name="Port">Its port.</param>
/// <param name="Slot">
/// Physical slot to stream through (primary_slot_name), which has to be there; empty for none, null to leave the setting as it is.
/// </param>
internal sealed record UpstreamAddress(string Name, string Host, int Port, string? Slot = null);

/// <summary>A standby that was taken off its upstream.</summary>
/// <param name="Timeline">Timeline it received last.</param>
/// <param name="ReceivedLsn">Where what it has on disk ends: nothing beyond was or will be acknowledged by it.</param>
/// <param name="ReplayedLsn">Where its replay stood at that moment. Replay continues, and a promotion waits for its end.</param>
internal sealed record DetachedStandby(int Timeline, Lsn ReceivedLsn, Lsn ReplayedLsn)
{
    /// <summary>True if its startup process hangs. Its WAL counts in an election, but it cannot be promoted.</summary>
    public bool IsStalled { get; init; }
}

/// <summary>What a rewind or a clone did.</summary>
/// <param name="Changed">False when pg_rewind found nothing to take back.</param>
/// <param name="KeptDirectory">Where what was discarded lies now; null when nothing was kept.</param>
internal sealed record RejoinResult(bool Changed, string? KeptDirectory);

/// <summary>What pg_control says after a stop.</summary>
/// <param name="Clean">True when the server shut down cleanly.</param>
/// <param name="CheckpointLsn">Where the latest checkpoint record begins: after a clean stop, the shutdown checkpoint.</param>
/// <param name="Timeline">Its timeline.</param>
internal sealed record PostgresShutdown(bool Clean, Lsn CheckpointLsn, int Timeline);
