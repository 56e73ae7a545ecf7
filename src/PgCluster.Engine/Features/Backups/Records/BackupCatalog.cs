namespace PgCluster.Engine.Features.Backups;

/// <summary>
/// The backups and WAL of one database system in the stanza. A stanza gets another system, with its own system identifier, at each major
/// upgrade. The catalog that is read from the repository describes the newest system, and has the others in <see cref="Former"/>.
/// </summary>
/// <param name="SystemIdentifier">That system; null when the stanza does not exist.</param>
internal sealed record BackupCatalog(string? SystemIdentifier)
{
    public int MajorVersion { get; init; }

    /// <summary>Oldest first.</summary>
    public IReadOnlyList<ClusterBackup> Backups { get; init; } = [];

    /// <summary>The labels of the backups that do not count toward backup.keep_full.</summary>
    public IReadOnlyList<string> ExtraBackups { get; init; } = [];

    /// <summary>The labels of the backups that lack their files, or those of an earlier backup on which they depend.</summary>
    public IReadOnlyList<string> IncompleteBackups { get; init; } = [];

    /// <summary>pgBackRest's numbers of the stanza's repositories. The catalog describes the first.</summary>
    public IReadOnlyList<int> Repositories { get; init; } = [1];

    /// <summary>True when a further repository does not have the stanza yet.</summary>
    public bool HasNewRepository { get; init; }

    /// <summary>Includes the backups from before a major upgrade.</summary>
    public int FullBackupsOfAllSystems { get; init; }

    /// <summary>The other systems that the stanza has had, in the order in which it left them.</summary>
    public IReadOnlyList<BackupCatalog> Former { get; init; } = [];

    /// <summary>All systems, the newest last.</summary>
    public IEnumerable<BackupCatalog> Systems => Former.Append(this);

    /// <summary>The directories of the WAL. A system gets another one each time the stanza returns to it.</summary>
    public IReadOnlyList<string> Archives { get; init; } = [];

    /// <summary>True when the WAL after a backup continues in another of the <see cref="Archives"/>.</summary>
    public bool HasSplitWal { get; init; }

    /// <summary>
    /// The cluster that writes to the stanza, as the newest backup names it; null if an agent of version 0.3.0 or earlier took that backup.
    /// </summary>
    public StanzaOwner? Owner { get; init; }

    /// <summary>The manifest of the newest backup that has one; null if none has.</summary>
    public ClusterManifest? Manifest { get; init; }

    /// <summary>Null unless the repository is a directory.</summary>
    public long? FreeBytes { get; init; }

    /// <summary>The archive's directory if this node may not write to it; null also if the repository is not a directory.</summary>
    public string? UnwritableDirectory { get; init; }

    /// <summary>wal_segment_size.</summary>
    public ulong SegmentBytes { get; init; } = 16 << 20;

    /// <summary>The archived WAL. Its size depends on the number of gaps and timelines, not on the number of segments.</summary>
    public IReadOnlyList<WalRun> Wal { get; init; } = [];

    /// <summary>The archived history files. The file of a skipped timeline has no switches.</summary>
    public IReadOnlyList<TimelineHistory> Histories { get; init; } = [];

    public int NewestTimeline => Histories.Select(h => h.Timeline).Concat(Wal.Select(run => run.Timeline)).DefaultIfEmpty(1).Max();
}

/// <summary>How much of a repository is read.</summary>
internal enum CatalogDepth
{
    /// <summary>As <see cref="Backups"/>, but an unreachable repository is an error after a few seconds.</summary>
    Access,
    Backups,

    /// <summary>Also the timeline histories, and the WAL since the newest backup.</summary>
    RecentWal,
    AllWal,
}

/// <summary>Consecutive archived segments of one timeline.</summary>
/// <param name="LastArchivedAt">When the segment <paramref name="Last"/> was archived.</param>
internal sealed record WalRun(int Timeline, ulong First, ulong Last, DateTimeOffset LastArchivedAt);

/// <summary>What can be restored from a repository, as one agent sees it.</summary>
internal sealed record BackupSurvey(
    string? SystemIdentifier, IReadOnlyList<ClusterBackup> Backups, IReadOnlyList<RestorableRange> Ranges, IReadOnlyList<string> Gaps)
{
    /// <summary>True when a recovery can get the primary's WAL to its end, so that it reaches any past time.</summary>
    public bool IsLive { get; init; }

    public int MajorVersion { get; init; }

    public int NewestTimeline { get; init; }

    /// <inheritdoc cref="BackupCatalog.HasNewRepository"/>
    public bool HasNewRepository { get; init; }

    /// <inheritdoc cref="BackupCatalog.FreeBytes"/>
    public long? FreeBytes { get; init; }

    /// <summary>The location of a tablespace that was created after the newest backup; null when there is none.</summary>
    public string? NewTablespace { get; init; }

    /// <summary>The agent's checks for the plan of a restore; null in any other survey.</summary>
    public IReadOnlyList<PreflightCheck>? Checks { get; init; }

    /// <summary>See <see cref="IServerRestore.RefusesDamagedPagesAsync"/>. Only in the survey for a restore.</summary>
    public bool? RefusesDamagedPages { get; init; }

    /// <summary>The route to the target of a planned restore; null in any other survey, and from 0.4.0 or earlier.</summary>
    public RecoveryRoute? Route { get; init; }

    /// <summary>See <see cref="BackupCatalog.Former"/>. Null from 0.2.0.</summary>
    public IReadOnlyList<BackupSurvey>? Former { get; init; }

    /// <summary>True for an element of <see cref="Former"/>. Its current ranges are those of its last timeline.</summary>
    public bool IsFormer { get; init; }

    /// <summary>True when the stanza has the cluster's system, or the one that it has replaced.</summary>
    public bool KnowsCluster { get; init; }

    /// <inheritdoc cref="BackupCatalog.Owner"/>
    public StanzaOwner? Owner { get; init; }

    /// <summary>Only in the survey for a restore, which a reader may not request.</summary>
    public ClusterManifest? Manifest { get; init; }

    /// <inheritdoc cref="BackupCatalog.Systems"/>
    internal IEnumerable<BackupSurvey> Systems => (Former ?? []).Append(this);
}
