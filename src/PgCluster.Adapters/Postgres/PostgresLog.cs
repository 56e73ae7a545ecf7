using Microsoft.Extensions.Logging;

namespace PgCluster.Adapters.Postgres;

/// <summary>What the local server's keeper logs; events 3000 to 3099.</summary>
internal static partial class PostgresLog
{
    [LoggerMessage(
        3000, LogLevel.Information, "PostgreSQL of {Node} started, postmaster {Pid}, accepting connections after {ElapsedMs} ms")]
    internal static partial void Started(ILogger logger, string node, int pid, long elapsedMs);

    [LoggerMessage(
        3001, LogLevel.Information, "PostgreSQL of {Node} stopped ({Mode}) after {ElapsedMs} ms, clean {Clean}, checkpoint {Checkpoint}")]
    internal static partial void Stopped(ILogger logger, string node, string mode, long elapsedMs, bool clean, string checkpoint);

    [LoggerMessage(3002, LogLevel.Information, "PostgreSQL of {Node} promoted to timeline {Timeline} after {ElapsedMs} ms")]
    internal static partial void Promoted(ILogger logger, string node, int timeline, long elapsedMs);

    [LoggerMessage(3003, LogLevel.Information, "PostgreSQL of {Node} replicates from {Upstream} at {Host}:{Port}")]
    internal static partial void Follows(ILogger logger, string node, string upstream, string host, int port);

    [LoggerMessage(3004, LogLevel.Information, "PostgreSQL of {Node} has synchronous_standby_names '{Value}'")]
    internal static partial void SynchronousStandbys(ILogger logger, string node, string value);

    [LoggerMessage(3005, LogLevel.Warning, "PostgreSQL of {Node}: removed postmaster.pid, its process {Pid} is another program now")]
    internal static partial void StalePidFile(ILogger logger, string node, int pid);

    [LoggerMessage(3006, LogLevel.Debug, "PostgreSQL of {Node}: a pooled connection was broken, trying once more with a new one")]
    internal static partial void Reconnecting(ILogger logger, string node, Exception exception);

    [LoggerMessage(
        3007, LogLevel.Information,
        "PostgreSQL of {Node} is off its upstream after {ElapsedMs} ms: timeline {Timeline}, received {Received}, replayed {Replayed}")]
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

    internal static void Cloned(ILogger logger, string node, string upstream, string kept, long elapsedMs)
    {
        BaseBackupDone(logger, node, upstream, elapsedMs);
        KeptIfAny(logger, node, kept);
    }

    private static void KeptIfAny(ILogger logger, string node, string kept)
    {
        if (kept.Length > 0)
        {
            DiscardedDataKept(logger, node, kept);
        }
    }

    [LoggerMessage(3008, LogLevel.Information, "PostgreSQL of {Node} was rewound to the timeline of {Upstream} in {ElapsedMs} ms")]
    private static partial void RewindDone(ILogger logger, string node, string upstream, long elapsedMs);

    [LoggerMessage(3090, LogLevel.Information, "PostgreSQL of {Node} needed no rewind to follow {Upstream}")]
    private static partial void RewindNotNeeded(ILogger logger, string node, string upstream);

    [LoggerMessage(3009, LogLevel.Information, "PostgreSQL of {Node} was initialized from a base backup of {Upstream} in {ElapsedMs} ms")]
    private static partial void BaseBackupDone(ILogger logger, string node, string upstream, long elapsedMs);

    [LoggerMessage(3091, LogLevel.Information, "PostgreSQL of {Node}: the discarded data is kept in {Kept}")]
    private static partial void DiscardedDataKept(ILogger logger, string node, string kept);

    [LoggerMessage(3010, LogLevel.Information, "PostgreSQL of {Node} made as database system {System} after {ElapsedMs} ms")]
    internal static partial void Made(ILogger logger, string node, string system, long elapsedMs);

    [LoggerMessage(
        3011, LogLevel.Information,
        "PostgreSQL of {Node}: should its postmaster die, connections are refused until its poolers are paused: "
            + "its listening sockets cannot be held, {Why}")]
    internal static partial void NotHeld(ILogger logger, string node, string why);

    [LoggerMessage(
        3012, LogLevel.Warning,
        "PostgreSQL of {Node}: ended {Count} sessions that kept it from replaying beyond {Replayed}, and so from its promotion")]
    internal static partial void ConflictsEnded(ILogger logger, string node, int count, string replayed);

    [LoggerMessage(
        3013, LogLevel.Warning,
        "PostgreSQL of {Node}: {Setting} raised from {Has} to {Needs} in postgresql.auto.conf, because a standby must not have less "
            + "than its primary")]
    internal static partial void Raised(ILogger logger, string node, string setting, long has, long needs);

    [LoggerMessage(3014, LogLevel.Information, "PostgreSQL of {Node}: what is unlogged in database {Database} is not known: {Why}")]
    internal static partial void NotEntered(ILogger logger, string node, string database, string why);

    [LoggerMessage(3020, LogLevel.Warning, "PostgreSQL of {Node} ended while it was starting. Its log says: {Lines}")]
    internal static partial void DiedStarting(ILogger logger, string node, string lines);

    [LoggerMessage(3050, LogLevel.Information, "PostgreSQL of {Node}: restore_command is {State}")]
    internal static partial void RestoreCommand(ILogger logger, string node, string state);

    [LoggerMessage(3051, LogLevel.Warning, "PostgreSQL of {Node}: restarting the standby, because {Why}")]
    internal static partial void RestartingStandby(ILogger logger, string node, string why);

    [LoggerMessage(3052, LogLevel.Information, "PostgreSQL of {Node}: its configuration files are correct and in use again")]
    internal static partial void ConfigurationCorrected(ILogger logger, string node);

    [LoggerMessage(3053, LogLevel.Information, "PostgreSQL of {Node}: queued {Count} files that the former primary may not have archived")]
    internal static partial void Inherited(ILogger logger, string node, int count);

    [LoggerMessage(3054, LogLevel.Warning,
        "PostgreSQL of {Node}: marked {File} as archived, because archive_command refuses it and accepts other files; "
            + "no restore_command verified it")]
    internal static partial void RefusalAccepted(ILogger logger, string node, string file);

    [LoggerMessage(3055, LogLevel.Error, "PostgreSQL of {Node}: the WAL archive may have a gap: {Gap}. Take a new base backup")]
    internal static partial void ArchiveGap(ILogger logger, string node, string gap);

    [LoggerMessage(
        3056, LogLevel.Information,
        "PostgreSQL of {Node}: terminated the archiver after the shutdown checkpoint; its WAL is archived later")]
    internal static partial void ArchiverEnded(ILogger logger, string node);

    [LoggerMessage(3057, LogLevel.Warning, "PostgreSQL of {Node}: discarded WAL is not kept in full: {Why}")]
    internal static partial void WalNotKept(ILogger logger, string node, string why);

    [LoggerMessage(3058, LogLevel.Information, "PostgreSQL of {Node}: removed {Directory} to stay within rejoin.keep_wal_limit")]
    internal static partial void KeptWalRemoved(ILogger logger, string node, string directory);

    [LoggerMessage(3059, LogLevel.Warning, "PostgreSQL of {Node}: removed the stale lock file {File}")]
    internal static partial void LockFileRemoved(ILogger logger, string node, string file);
}
