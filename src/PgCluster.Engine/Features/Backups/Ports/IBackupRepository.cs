namespace PgCluster.Engine.Features.Backups;

/// <summary>The backup repository, as the local server uses it. Errors have <see cref="Reason.BackupFailed"/>.</summary>
internal interface IBackupRepository
{
    /// <summary>
    /// Sets archive_mode, archive_command and restore_command, unless an administrator has set another command. Returns why the running
    /// server could not archive to the repository; null when it could.
    /// </summary>
    /// <param name="hasOtherOwner">True to keep the WAL on the node, because the stanza is another cluster's.</param>
    Task<string?> ConfigureServerAsync(bool hasOtherOwner, CancellationToken cancellationToken);

    /// <summary>Stores notes with a backup. The next backup inherits the owner.</summary>
    /// <param name="manifest">Null to keep the backup's own.</param>
    Task AnnotateAsync(string label, StanzaOwner owner, ClusterManifest? manifest, CancellationToken cancellationToken);

    Task<BackupCatalog> ReadAsync(CatalogDepth depth, CancellationToken cancellationToken);

    /// <summary>The location of a tablespace of this node that a backup does not have; null when there is none.</summary>
    Task<string?> FindNewTablespaceAsync(string label, CancellationToken cancellationToken);

    /// <summary>The history of a timeline in the local pg_wal.</summary>
    TimelineHistory ReadLocalHistory(int timeline);

    /// <param name="isUpgrade">True to continue an existing stanza with the server's database system.</param>
    Task CreateStanzaAsync(bool isUpgrade, CancellationToken cancellationToken);

    /// <summary>Takes a backup of the local primary. It removes no other backup.</summary>
    /// <param name="requestId">See <see cref="ClusterBackup.RequestId"/>.</param>
    /// <param name="isExtra">See <see cref="BackupCatalog.ExtraBackups"/>.</param>
    /// <param name="progress">Receives the percentage of copied bytes.</param>
    Task BackUpAsync(BackupType type, string? requestId, bool isExtra, Action<int> progress, CancellationToken cancellationToken);

    /// <summary>
    /// Removes all but the newest full backups, with their WAL and dependent backups. With backup.config_file, its retention applies.
    /// </summary>
    Task ExpireAsync(BackupCatalog catalog, int fullBackups, CancellationToken cancellationToken);

    /// <summary>Removes a backup, those that depend on it, and the WAL that no other backup needs.</summary>
    Task RemoveAsync(BackupCatalog catalog, ClusterBackup backup, CancellationToken cancellationToken);

    /// <summary>Flushes the asynchronous commits, completes the WAL segment, and waits briefly until the archive has it.</summary>
    Task ArchiveCurrentWalAsync(CancellationToken cancellationToken);
}
