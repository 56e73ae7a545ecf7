namespace PgCluster.Engine.Features.Backups;

/// <summary>Where a recovery stops.</summary>
/// <param name="Timeline">The timeline whose history the recovery follows.</param>
/// <param name="Lsn">The position. With <see cref="Time"/> it is only the expected one.</param>
internal sealed record RecoveryTarget(int Timeline, Lsn Lsn)
{
    public DateTimeOffset? Time { get; init; }

    /// <summary>recovery_target_inclusive.</summary>
    public bool Inclusive { get; init; }

    /// <summary>The time of the included record, if that is a commit. PostgreSQL replays it, but stops before it notes that time.</summary>
    public DateTimeOffset? CommitTime { get; init; }
}

/// <summary>A recovery whose backup and target are decided.</summary>
/// <param name="Purpose">One of <see cref="RecoveryPurposes"/>.</param>
/// <param name="NewTimeline">The lowest number that the new timeline may have.</param>
internal sealed record RecoveryPlan(string Purpose, ClusterBackup Backup, RecoveryTarget Target, int NewTimeline)
{
    public long PercentAt(Lsn replayed) =>
        Math.Min(100, 100 * Lsn.Parse(Backup.StartLsn).BytesBehind(replayed) / (Lsn.Parse(Backup.StartLsn).BytesBehind(Target.Lsn) + 1));
}
