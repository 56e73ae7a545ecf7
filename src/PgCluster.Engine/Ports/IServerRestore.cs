using PgCluster.Engine.Rules;
using PgCluster.Engine.State;

namespace PgCluster.Engine.Ports;

/// <summary>Restores backups next to the local data directory. There is at most one restored copy.</summary>
internal interface IServerRestore
{
    /// <summary>Restores a backup, and returns when its temporary server has paused at the order's target.</summary>
    Task<IRestoredCopy> RecoverAsync(
        RecoveryOrder order, BackupChoice choice, Action<string> progress, CancellationToken cancellationToken);

    /// <summary>Finds the committed changes in the WAL that this node discarded last.</summary>
    /// <param name="backupBefore">Chooses a backup that ended before a WAL position.</param>
    Task<IReadOnlyList<LostWrite>> FindLostWritesAsync(
        Func<Lsn, ClusterBackup> backupBefore, Action<string> progress, CancellationToken cancellationToken);

    /// <summary>Takes over the temporary server of the previous agent process; null if it is no longer running.</summary>
    IRestoredCopy? Adopt(SideServerRecord record);

    /// <summary>Removes the copy and the temporary server that an earlier agent left behind.</summary>
    Task RemoveCopyAsync(CancellationToken cancellationToken);

    /// <summary>
    /// Replaces the stopped server's data directory with the copy that <see cref="IRestoredCopy.PrepareAsync"/> has prepared, and keeps
    /// the old one. Safe to repeat after a crash.
    /// </summary>
    Task InstallAsync(string restoreId, CancellationToken cancellationToken);

    /// <summary>True when <see cref="RemoveReplaced"/> would find a directory; null when the disk cannot be read.</summary>
    bool? HasReplaced();

    /// <summary>Removes the data directories that restores have replaced, and returns their paths.</summary>
    IReadOnlyList<string> RemoveReplaced();
}

/// <summary>A restored copy and its temporary server. Disposing stops the server and removes the files.</summary>
internal interface IRestoredCopy : IAsyncDisposable
{
    RestoredServer Server { get; }

    SideServerRecord Describe();

    /// <summary>Ends the recovery, and runs pg_amcheck on all databases.</summary>
    Task CheckAsync(CancellationToken cancellationToken);

    /// <summary>Ends the recovery. A paused server still holds the lock of a DROP TABLE whose commit it has not replayed.</summary>
    /// <param name="timeline">The lowest number that the new timeline may have.</param>
    Task PromoteAsync(int timeline, CancellationToken cancellationToken);

    /// <summary>Stops the promoted server, so that the copy can be installed.</summary>
    Task<(int Timeline, string SystemIdentifier)> PrepareAsync(string restoreId, CancellationToken cancellationToken);

    /// <summary>Makes disposal leave the files in place.</summary>
    void Keep();
}

/// <summary>The ports of a node that has a backup repository.</summary>
internal sealed record BackupPorts(IBackupRepository Repository, IServerRestore Restore);
