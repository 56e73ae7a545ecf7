using Microsoft.Extensions.Logging;

namespace PgCluster.Adapters.Postgres;

/// <summary>The log events of the local server: 3000 to 3099, 3110, 3111 and 3200.</summary>
internal static partial class PostgresLog
{
    [LoggerMessage(
        3000, LogLevel.Information, "PostgreSQL on {Node} started (postmaster {Pid}) and accepted connections after {ElapsedMs} ms")]
    internal static partial void Started(ILogger logger, string node, int pid, long elapsedMs);

    [LoggerMessage(
        3001, LogLevel.Information,
        "PostgreSQL on {Node} stopped after {ElapsedMs} ms (mode {Mode}, clean shutdown {Clean}, checkpoint {Checkpoint})")]
    internal static partial void Stopped(ILogger logger, string node, string mode, long elapsedMs, bool clean, string checkpoint);

    [LoggerMessage(3002, LogLevel.Information, "PostgreSQL on {Node} was promoted in {ElapsedMs} ms and is on timeline {Timeline}")]
    internal static partial void Promoted(ILogger logger, string node, int timeline, long elapsedMs);

    [LoggerMessage(3003, LogLevel.Information, "PostgreSQL on {Node} is configured to replicate from {Upstream} at {Host}:{Port}")]
    internal static partial void Follows(ILogger logger, string node, string upstream, string host, int port);

    [LoggerMessage(3004, LogLevel.Information, "Set synchronous_standby_names on {Node} to '{Value}'")]
    internal static partial void SynchronousStandbys(ILogger logger, string node, string value);

    [LoggerMessage(3005, LogLevel.Warning, "Removed the stale postmaster.pid on {Node}: process {Pid} now belongs to another program")]
    internal static partial void StalePidFile(ILogger logger, string node, int pid);

    [LoggerMessage(3006, LogLevel.Debug, "A pooled connection to PostgreSQL on {Node} was broken; retrying with a new connection")]
    internal static partial void Reconnecting(ILogger logger, string node, Exception exception);

    [LoggerMessage(
        3007, LogLevel.Information,
        "PostgreSQL on {Node} was detached from its upstream server in {ElapsedMs} ms: timeline {Timeline}, received {Received}, "
            + "replayed {Replayed}")]
    internal static partial void Detached(ILogger logger, string node, int timeline, string received, string replayed, long elapsedMs);

    internal static void Rewound(ILogger logger, string node, string upstream, bool changed, string kept, long elapsedMs)
    {
        if (changed)
        {
            RewindDone(logger, node, upstream, elapsedMs);
        }
        else
        {
            RewindNotNeeded(logger, node, upstream);
        }

        KeptIfAny(logger, node, kept);
    }

    internal static void Cloned(ILogger logger, string node, string upstream, InstalledCopy copy, long elapsedMs)
    {
        if (copy.IsFromRepository)
        {
            RestoreDone(logger, node, copy.Source, upstream, elapsedMs);
        }
        else
        {
            BaseBackupDone(logger, node, upstream, elapsedMs);
        }

        KeptIfAny(logger, node, copy.Kept ?? "");
    }

    private static void KeptIfAny(ILogger logger, string node, string kept)
    {
        if (kept.Length > 0)
        {
            DiscardedDataKept(logger, node, kept);
        }
    }

    [LoggerMessage(3008, LogLevel.Information, "PostgreSQL on {Node} was rewound to the timeline of {Upstream} in {ElapsedMs} ms")]
    private static partial void RewindDone(ILogger logger, string node, string upstream, long elapsedMs);

    [LoggerMessage(3090, LogLevel.Information, "PostgreSQL on {Node} needed no rewind to follow {Upstream}")]
    private static partial void RewindNotNeeded(ILogger logger, string node, string upstream);

    [LoggerMessage(3009, LogLevel.Information, "PostgreSQL on {Node} was initialized from a base backup of {Upstream} in {ElapsedMs} ms")]
    private static partial void BaseBackupDone(ILogger logger, string node, string upstream, long elapsedMs);

    [LoggerMessage(
        3092, LogLevel.Information, "PostgreSQL on {Node} was initialized from {Source}, and streams from {Upstream} after {ElapsedMs} ms")]
    private static partial void RestoreDone(ILogger logger, string node, string source, string upstream, long elapsedMs);

    [LoggerMessage(3093, LogLevel.Warning, "Taking a base backup of {Upstream}, because the restored standby {Node} failed: {Error}")]
    internal static partial void BackupCannotCatchUp(ILogger logger, string node, string upstream, string error);

    [LoggerMessage(3091, LogLevel.Information, "The data that {Node} discarded is kept in {Kept}")]
    private static partial void DiscardedDataKept(ILogger logger, string node, string kept);

    [LoggerMessage(3010, LogLevel.Information, "PostgreSQL on {Node} was initialized in {ElapsedMs} ms with system identifier {System}")]
    internal static partial void Made(ILogger logger, string node, string system, long elapsedMs);

    [LoggerMessage(
        3011, LogLevel.Information,
        "The agent cannot hold the listening sockets of PostgreSQL on {Node}: {Why}. If the postmaster crashes, connections are refused "
            + "until the poolers are paused")]
    internal static partial void NotHeld(ILogger logger, string node, string why);

    [LoggerMessage(
        3012, LogLevel.Warning,
        "Terminated {Count} sessions on {Node} that blocked WAL replay at {Replayed} and delayed the promotion")]
    internal static partial void ConflictsEnded(ILogger logger, string node, int count, string replayed);

    [LoggerMessage(
        3013, LogLevel.Warning,
        "Raised {Setting} on {Node} from {Has} to {Needs} in postgresql.auto.conf, because a standby needs at least the primary's value")]
    internal static partial void Raised(ILogger logger, string node, string setting, long has, long needs);

    [LoggerMessage(3014, LogLevel.Information, "Could not check database {Database} on {Node} for unlogged tables: {Why}")]
    internal static partial void NotEntered(ILogger logger, string node, string database, string why);

    [LoggerMessage(3071, LogLevel.Warning, "Did not prewarm database {Database} on {Node}: {Why}")]
    internal static partial void NotPrewarmed(ILogger logger, string node, string database, string why);

    [LoggerMessage(3020, LogLevel.Warning, "PostgreSQL on {Node} exited during startup. The server log says: {Lines}")]
    internal static partial void DiedStarting(ILogger logger, string node, string lines);

    [LoggerMessage(3050, LogLevel.Information, "The restore_command on {Node} is {State}")]
    internal static partial void RestoreCommand(ILogger logger, string node, string state);

    [LoggerMessage(3051, LogLevel.Warning, "Restarting the standby {Node}, because {Why}")]
    internal static partial void RestartingStandby(ILogger logger, string node, string why);

    [LoggerMessage(3052, LogLevel.Information, "The configuration files of PostgreSQL on {Node} were corrected and are in use again")]
    internal static partial void ConfigurationCorrected(ILogger logger, string node);

    [LoggerMessage(
        3053, LogLevel.Information, "Queued {Count} files for archiving on {Node}, because the former primary may not have archived them")]
    internal static partial void Inherited(ILogger logger, string node, int count);

    [LoggerMessage(3054, LogLevel.Warning,
        "Marked {File} as archived on {Node}, because archive_command fails for this file but succeeds for others. "
            + "The archived file was not verified with restore_command")]
    internal static partial void RefusalAccepted(ILogger logger, string node, string file);

    [LoggerMessage(3055, LogLevel.Error, "The WAL archive of {Node} may have a gap: {Gap}. Take a new base backup")]
    internal static partial void ArchiveGap(ILogger logger, string node, string gap);

    [LoggerMessage(3061, LogLevel.Information, "The archive has all WAL that {Node} lacked at its promotion, so that is no gap")]
    internal static partial void ArchiveGapWithdrawn(ILogger logger, string node);

    [LoggerMessage(
        3056, LogLevel.Information,
        "Terminated the archiver on {Node} after the shutdown checkpoint; the remaining WAL will be archived later")]
    internal static partial void ArchiverEnded(ILogger logger, string node);

    [LoggerMessage(3057, LogLevel.Warning, "Could not keep all of the WAL that {Node} discarded: {Why}")]
    internal static partial void WalNotKept(ILogger logger, string node, string why);

    [LoggerMessage(3058, LogLevel.Information, "Removed {Directory} on {Node} to stay within rejoin.keep_wal_limit")]
    internal static partial void KeptWalRemoved(ILogger logger, string node, string directory);

    [LoggerMessage(3059, LogLevel.Warning, "Removed the stale lock file {File} on {Node}")]
    internal static partial void LockFileRemoved(ILogger logger, string node, string file);

    [LoggerMessage(3060, LogLevel.Warning, "Killing PostgreSQL on {Node}: another program started it during the base backup")]
    internal static partial void StartedDuringBaseBackup(ILogger logger, string node);

    [LoggerMessage(3110, LogLevel.Warning, "{Node} keeps a copy of its data in {Directory}; delete it when the lost writes are recovered")]
    internal static partial void CopyKept(ILogger logger, string node, string directory);

    [LoggerMessage(3111, LogLevel.Warning, "{Node} rejoins without keeping a copy of its data: {Why}")]
    internal static partial void CopyNotKept(ILogger logger, string node, string why);

    [LoggerMessage(3200, LogLevel.Warning, "Starting PostgreSQL on {Node} without the cluster's newest settings: {Error}")]
    internal static partial void SettingsNotWritten(ILogger logger, string node, string error);
}
