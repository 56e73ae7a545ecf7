using PgCluster.Engine.Cluster;
using PgCluster.Engine.Features.Backups;
using static PgCluster.Tests.Unit.Backups.Archives;

namespace PgCluster.Tests.Unit.Backups;

public sealed class RestorableRangesTests
{
    private static readonly RecoveryOrder _latest = new("id", RecoveryPurposes.Restore);

    [Fact]
    public void A_missing_segment_splits_the_range_and_names_the_lost_period()
    {
        var survey = Survey([Backup(2), Backup(8)], [Wal(1, 4), Wal(6, 9)]);

        Assert.Equal(["1 b2 until 4", "1 b8 until 9"], survey.Ranges.Select(Describe));
        Assert.Equal(
            "WAL segment 000000010000000000000005 is missing from the archive, so no time between 2026-03-01 04:00:00 UTC and "
                + "2026-03-01 08:00:01 UTC can be restored",
            Assert.Single(survey.Gaps));
    }

    [Fact]
    public void The_segment_of_a_fork_is_needed_only_on_the_new_timeline()
    {
        var survey = Survey([Backup(2)], [Wal(1, 4), Wal(5, 7, timeline: 2)], Fork(2, 5));

        Assert.Equal(["2 b2 until 7"], survey.Ranges.Select(Describe));
        Assert.Empty(survey.Gaps);
    }

    [Fact]
    public void A_timeline_that_a_restore_abandoned_is_a_range_of_its_own()
    {
        var survey = Survey([Backup(2), Backup(7)], [Wal(1, 8), Wal(5, 6, timeline: 2)], Fork(2, 5));

        Assert.Equal(["1 b2 b7 until 8 abandoned", "2 b2 until 6"], survey.Ranges.Select(Describe));
        Assert.Equal("b2", BackupChoice.For(_latest, survey).Backup.Label);
        Assert.Equal("b7", BackupChoice.For(_latest with { Timeline = 1 }, survey).Backup.Label);
    }

    [Theory]
    [InlineData(5, 0)]
    [InlineData(6, 1)]
    public void The_last_segment_is_missing_only_if_the_primary_has_archived_it(ulong archivedBefore, int gaps) => Assert.Equal(
        gaps, RestorableRanges.Survey(Catalog([Backup(2)], [Wal(1, 4)]), new(1, []), new Lsn(archivedBefore * SegmentBytes)).Gaps.Count);

    [Fact]
    public void A_backup_without_its_own_WAL_cannot_be_restored()
    {
        var survey = Survey([Backup(2)], [Wal(3, 4)]);

        Assert.Empty(survey.Ranges);
        Assert.Null(survey.Backups[0].RestorableUntil);
        Assert.Contains("backup b2", Assert.Single(survey.Gaps), StringComparison.Ordinal);
    }

    [Fact]
    public void A_missing_and_a_foreign_history_file_are_gaps()
    {
        var catalog = Catalog([Backup(2)], [Wal(1, 4), Wal(5, 7, timeline: 2)], Fork(3, 3));

        Assert.Collection(
            RestorableRanges.Survey(catalog, Fork(2, 5), new Lsn(8 * SegmentBytes)).Gaps,
            gap => Assert.Matches($"00000003.history of another server.* after {In(3)}", gap),
            gap => Assert.Matches($"00000002.history is missing.* after {In(5)}", gap));
    }

    [Theory]
    [InlineData(1.5, null)]
    [InlineData(2.0, null)]
    [InlineData(3.0, "b2")]
    [InlineData(6.5, null)]
    [InlineData(8.5, "b8")]
    [InlineData(9.5, null)]
    public void A_time_needs_a_backup_before_it_and_all_WAL_since(double hour, string? label)
    {
        var (survey, order) = (Survey([Backup(2), Backup(8)], [Wal(1, 4), Wal(6, 9)]), _latest with { Time = Epoch.AddHours(hour) });
        if (label is null)
        {
            Assert.Equal(Reason.PreflightFailed, Assert.Throws<PgClusterException>(() => BackupChoice.For(order, survey)).Reason);
        }
        else
        {
            Assert.Equal(label, BackupChoice.For(order, survey).Backup.Label);
        }
    }

    [Fact]
    public void The_end_of_the_WAL_is_refused_after_a_gap_unless_the_backup_is_named()
    {
        var survey = Survey([Backup(2)], [Wal(1, 4), Wal(6, 9)]) with { IsLive = true };

        Assert.Contains("b2", Assert.Throws<PgClusterException>(() => BackupChoice.For(_latest, survey)).Remedy, StringComparison.Ordinal);
        Assert.Equal("000000010000000000000004", BackupChoice.For(_latest with { Label = "b2" }, survey).Range.LastSegment);
    }

    private static string Describe(RestorableRange range) =>
        $"{range.Timeline} {string.Join(' ', range.Backups)} until {(range.To - Epoch).Hours}{(range.IsCurrent ? "" : " abandoned")}";

    [Fact]
    public void A_restore_to_before_a_failover_abandons_the_backups_after_its_target()
    {
        var restored = TimelineHistory.Parse(3, $"1\t{In(9)}\tno recovery target specified\n\n2\t{In(4)}\tbefore a time\n");

        var survey = Survey([Backup(2), Backup(6)], [Wal(1, 8), Wal(9, 10, 2), Wal(4, 12, 3)], Fork(2, 9), restored);

        Assert.Equal(["b2"], survey.Ranges.Single(range => range.IsCurrent).Backups);
        Assert.Empty(survey.Gaps);
    }
}
