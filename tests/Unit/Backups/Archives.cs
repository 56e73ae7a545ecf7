using PgCluster.Engine.Cluster;
using PgCluster.Engine.Features.Backups;

namespace PgCluster.Tests.Unit.Backups;

/// <summary>Repositories in which segment N is archived N hours after <see cref="Epoch"/>.</summary>
internal static class Archives
{
    internal const ulong SegmentBytes = 16 << 20;

    internal static DateTimeOffset Epoch { get; } = new(2026, 3, 1, 0, 0, 0, TimeSpan.Zero);

    /// <summary>A position in the middle of a segment.</summary>
    internal static Lsn In(ulong segment) => new((segment * SegmentBytes) + 4096);

    /// <summary>A backup that begins and ends in one segment.</summary>
    internal static ClusterBackup Backup(ulong segment, int timeline = 1, BackupType type = BackupType.Full) => new()
    {
        Label = $"b{segment}",
        Type = type,
        Timeline = timeline,
        StartLsn = In(segment).ToString(),
        StopLsn = new Lsn(In(segment).Value + 256).ToString(),
        StartedAt = Epoch.AddHours(segment),
        FinishedAt = Epoch.AddHours(segment),
    };

    internal static WalRun Wal(ulong first, ulong last, int timeline = 1) => new(timeline, first, last, Epoch.AddHours(last));

    /// <summary>The history of a timeline that forked from timeline 1.</summary>
    internal static TimelineHistory Fork(int timeline, ulong segment) => TimelineHistory.Parse(timeline, $"1\t{In(segment)}\tno reason\n");

    internal static BackupCatalog Catalog(ClusterBackup[] backups, WalRun[] wal, params TimelineHistory[] histories) =>
        new("7") { Backups = backups, Wal = wal, Histories = histories };

    /// <summary>The survey of a repository whose cluster does not run.</summary>
    internal static BackupSurvey Survey(ClusterBackup[] backups, WalRun[] wal, params TimelineHistory[] histories) =>
        RestorableRanges.Survey(Catalog(backups, wal, histories), null, null);
}
