using PgCluster.Engine.Access;

namespace PgCluster.Engine.Features.Backups;

/// <summary>Restores backups next to the local data directory. There is at most one restored copy.</summary>
internal interface IServerRestore
{
    /// <summary>The landmarks that begin in a segment, in order. The segment comes from the collected WAL or the archive.</summary>
    Task<IReadOnlyList<WalLandmark>> ReadLandmarksAsync(WalSpan span, ulong segment, CancellationToken cancellationToken);

    /// <summary>Reads the WAL of one database system without the directory of the copy, which another recovery may use.</summary>
    /// <param name="readUnarchived">Returns the segment with this name from a node; null to take it from the archive.</param>
    IWalScan OpenWalScan(Func<string, CancellationToken, Task<byte[]?>> readUnarchived);

    /// <summary>Surveys the node's own server.</summary>
    Task<DataSurvey> SurveyDataAsync(CancellationToken cancellationToken);

    /// <inheritdoc cref="IBackupAgent.RequireVersionAsync"/>
    Task RequireVersionAsync(int major, bool asOwnServer, CancellationToken cancellationToken);

    /// <summary>
    /// True when pgBackRest treats a page with an invalid checksum as an error. <see cref="RecoverAsync"/> overrides that, so its caller
    /// needs the operator's consent.
    /// </summary>
    Task<bool> RefusesDamagedPagesAsync(CancellationToken cancellationToken);

    /// <summary>Creates the directories of the copy, and verifies their free space.</summary>
    Task ReserveAsync(ClusterBackup backup, bool isInPlace, CancellationToken cancellationToken);

    /// <summary>Moves the relation files of the stopped server into the copy. That server cannot be started again.</summary>
    Task TakeOwnFilesAsync(CancellationToken cancellationToken);

    /// <summary>Restores a backup into the reserved copy, and returns when its server has begun a new timeline at the target.</summary>
    Task<IRestoredCopy> RecoverAsync(RecoveryPlan plan, Action<string> progress, CancellationToken cancellationToken);

    /// <summary>Finds the committed changes in the WAL that this node has discarded.</summary>
    /// <param name="backupBefore">Chooses a backup that ended before a WAL position.</param>
    Task<IReadOnlyList<LostWrite>> FindLostWritesAsync(
        LossEvent loss, Func<Lsn, Task<ClusterBackup>> backupBefore, Action<string> progress, CancellationToken cancellationToken);

    /// <summary>Takes a base backup of the side server of another node.</summary>
    Task CopySideServerAsync(
        string restoreId, UpstreamAddress node, RestoredServer source, Action<string> progress, CancellationToken cancellationToken);

    /// <summary>Lets the next base backup use the copy of this restore's side server, or the space of the replaced files.</summary>
    Task PrepareReinitializationAsync(RestoreRecord restore, CancellationToken cancellationToken);

    /// <summary>Takes over the temporary server of the previous agent process; null if it is no longer running.</summary>
    IRestoredCopy? Adopt(SideServerRecord record);

    /// <summary>Removes the copy, its temporary server and the collected WAL.</summary>
    Task RemoveCopyAsync(CancellationToken cancellationToken);

    /// <summary>
    /// Replaces the stopped server's data directory with the copy that <see cref="IRestoredCopy.PrepareAsync"/> has prepared, and keeps
    /// the old one. Safe to repeat after a crash.
    /// </summary>
    Task InstallAsync(RestoreRecord restore, CancellationToken cancellationToken);

    /// <summary>True when <see cref="RemoveReplaced"/> would find a directory; null when the disk cannot be read.</summary>
    bool? HasReplaced();

    /// <summary>Removes the data directories that restores have replaced, and returns their paths.</summary>
    IReadOnlyList<string> RemoveReplaced();
}

/// <summary>Disposing removes the fetched segments.</summary>
internal interface IWalScan : IDisposable
{
    /// <summary>The landmarks that begin in a segment, in order.</summary>
    Task<IReadOnlyList<WalLandmark>> ReadLandmarksAsync(WalSpan span, ulong segment, CancellationToken cancellationToken);
}

/// <summary>A restored copy and its temporary server. Disposing stops the server and removes the files.</summary>
internal interface IRestoredCopy : IAsyncDisposable
{
    RestoredServer Server { get; set; }

    SideServerRecord Describe();

    /// <summary>Runs pg_amcheck on all databases.</summary>
    Task CheckAsync(CancellationToken cancellationToken);

    /// <summary>Surveys the data, and then disables the subscriptions and sets the agents' passwords.</summary>
    Task<DataSurvey> ExamineAsync(CancellationToken cancellationToken);

    /// <summary>Tests whether the temporary server could serve applications.</summary>
    Task<ServingSurvey> TryServingAsync(CancellationToken cancellationToken);

    /// <summary>Stops the promoted server, so that the copy can be installed.</summary>
    Task<(int Timeline, string SystemIdentifier)> PrepareAsync(string restoreId, CancellationToken cancellationToken);

    /// <summary>Makes disposal leave the files in place.</summary>
    void Keep();
}

/// <summary>The ports of a node that has a backup repository.</summary>
internal sealed record BackupPorts(IBackupRepository Repository, IServerRestore Restore, INodeWal Wal);
