namespace PgCluster;

/// <summary>The types of backup.</summary>
public enum BackupType
{
    /// <summary>The files that changed since the last backup. The first backup is always a full one.</summary>
    Incremental = 0,

    /// <summary>The files that changed since the last full backup.</summary>
    Differential,

    /// <summary>All files.</summary>
    Full,
}

/// <summary>A backup in the cluster's repository.</summary>
public sealed record ClusterBackup
{
    /// <summary>The name under which pgBackRest lists the backup.</summary>
    public required string Label { get; init; }

    /// <summary>The type of the backup.</summary>
    public BackupType Type { get; init; }

    /// <summary>The label of the backup on which this one depends; null for a full backup.</summary>
    public string? Prior { get; init; }

    /// <summary>When the backup began.</summary>
    public DateTimeOffset StartedAt { get; init; }

    /// <summary>When the backup ended. No earlier time can be restored from it.</summary>
    public DateTimeOffset FinishedAt { get; init; }

    /// <summary>When the last WAL segment was archived that continues the backup without a gap; null if it cannot be restored.</summary>
    public DateTimeOffset? RestorableUntil { get; init; }

    /// <summary>The major version of PostgreSQL; null from an agent of version 0.2.0.</summary>
    public int? MajorVersion { get; init; }

    /// <summary>The timeline on which the backup was taken.</summary>
    public int Timeline { get; init; }

    /// <summary>The WAL position at which the backup began.</summary>
    public required string StartLsn { get; init; }

    /// <summary>The WAL position at which the backup ended.</summary>
    public required string StopLsn { get; init; }

    /// <summary>The size of the restored files, in bytes.</summary>
    public long DatabaseBytes { get; init; }

    /// <summary>The space that this backup added to the repository, in bytes.</summary>
    public long StoredBytes { get; init; }

    /// <summary>True when pgBackRest found pages with an invalid checksum.</summary>
    public bool HasDamagedPages { get; init; }

    /// <summary>The id of the <c>Backup-PgCluster</c> call that requested the backup; null for any other backup.</summary>
    public string? RequestId { get; init; }

    /// <inheritdoc/>
    public override string ToString() => Label;
}

/// <summary>A period for which the repository has a backup and all WAL.</summary>
public sealed record RestorableRange
{
    /// <summary>The major version of PostgreSQL; null from an agent of version 0.2.0.</summary>
    public int? MajorVersion { get; init; }

    /// <summary>The timeline whose history the range follows.</summary>
    public int Timeline { get; init; }

    /// <summary>False for a timeline that the cluster abandoned in a restore or a failover, or left in a major upgrade.</summary>
    public bool IsCurrent { get; init; }

    /// <summary>The end of the range's oldest backup.</summary>
    public DateTimeOffset From { get; init; }

    /// <summary>When the range's last WAL segment was archived. Its last commit is earlier.</summary>
    public DateTimeOffset To { get; init; }

    /// <summary>The first WAL position that can be restored.</summary>
    public required string FromLsn { get; init; }

    /// <summary>The end of the range's last WAL segment.</summary>
    public required string ToLsn { get; init; }

    /// <summary>The range's last WAL segment.</summary>
    public required string LastSegment { get; init; }

    /// <summary>The missing WAL segment that ends the range; null when the range ends where the archived WAL does.</summary>
    public string? MissingSegment { get; init; }

    /// <summary>The labels of the range's backups, oldest first.</summary>
    public IReadOnlyList<string> Backups { get; init => field = ValueList.Of(value); } = ValueList.Empty<string>();

    /// <inheritdoc/>
    public override string ToString() => $"{From:u} to {To:u} on timeline {Timeline}";
}

/// <summary>The effect of removing a backup.</summary>
public sealed record BackupRemoval
{
    /// <summary>The labels of the backup and of all that depend on it.</summary>
    public IReadOnlyList<string> Backups { get; init => field = ValueList.Of(value); } = ValueList.Empty<string>();

    /// <summary>The periods that can no longer be restored.</summary>
    public IReadOnlyList<RestorableRange> LostRanges { get; init => field = ValueList.Of(value); } = ValueList.Empty<RestorableRange>();

    /// <summary>The space that these backups use, without their WAL, in bytes.</summary>
    public long StoredBytes { get; init; }

    /// <inheritdoc/>
    public override string ToString() =>
        $"{Backups}, which gives up {(LostRanges.Count == 0 ? "no point in time" : $"the time from {LostRanges}")}";
}

/// <summary>The result of a test restore.</summary>
public sealed record BackupTestResult
{
    /// <summary>The backup that was restored.</summary>
    public required string Label { get; init; }

    /// <summary>The node on which the test ran.</summary>
    public required string Node { get; init; }

    /// <summary>True when the recovery reached its target, and all checks passed.</summary>
    public bool Passed => Error is null;

    /// <summary>Why the test failed; null when it passed.</summary>
    public string? Error { get; init; }

    /// <summary>When the test began.</summary>
    public DateTimeOffset StartedAt { get; init; }

    /// <summary>The WAL position that the recovery reached; null when it failed.</summary>
    public string? RecoveredLsn { get; init; }

    /// <summary>The duration of the restore and the WAL replay in seconds; null when they failed.</summary>
    public double? RecoverySeconds { get; init; }

    /// <summary>The size of the restored files and the replayed WAL, in bytes.</summary>
    public long Bytes { get; init; }

    /// <inheritdoc/>
    public override string ToString() => $"{Label}: {Error ?? "passed"}";
}
