namespace PgCluster.Engine.State;

/// <summary>The contents of a repository, for the newest database system in its stanza.</summary>
/// <param name="SystemIdentifier">That system; null when the stanza does not exist.</param>
internal sealed record BackupCatalog(string? SystemIdentifier)
{
    public int MajorVersion { get; init; }

    /// <summary>Oldest first.</summary>
    public IReadOnlyList<ClusterBackup> Backups { get; init; } = [];

    /// <summary>The labels of the backups that do not count toward backup.keep_full.</summary>
    public IReadOnlyList<string> ExtraBackups { get; init; } = [];

    /// <summary>wal_segment_size.</summary>
    public ulong SegmentBytes { get; init; } = 16 << 20;

    /// <summary>The archived WAL. Its size depends on the number of gaps and timelines, not on the number of segments.</summary>
    public IReadOnlyList<WalRun> Wal { get; init; } = [];

    /// <summary>The archived history files. The file of a skipped timeline has no switches.</summary>
    public IReadOnlyList<TimelineHistory> Histories { get; init; } = [];

    public int NewestTimeline => Histories.Select(h => h.Timeline).Concat(Wal.Select(run => run.Timeline)).DefaultIfEmpty(1).Max();
}

/// <summary>Consecutive archived segments of one timeline.</summary>
/// <param name="LastArchivedAt">When the segment <paramref name="Last"/> was archived.</param>
internal sealed record WalRun(int Timeline, ulong First, ulong Last, DateTimeOffset LastArchivedAt);

/// <summary>What can be restored from a repository, as one agent sees it.</summary>
internal sealed record BackupSurvey(
    string? SystemIdentifier, IReadOnlyList<ClusterBackup> Backups, IReadOnlyList<RestorableRange> Ranges, IReadOnlyList<string> Gaps)
{
    /// <summary>True when the agent's server is the primary that writes to this repository.</summary>
    public bool IsLive { get; init; }

    public int MajorVersion { get; init; }

    public int NewestTimeline { get; init; }
}
