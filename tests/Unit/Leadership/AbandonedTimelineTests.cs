using PgCluster.Engine.Cluster;

namespace PgCluster.Tests.Unit.Leadership;

public sealed class AbandonedTimelineTests
{
    /// <summary>A forced move from timeline 1 begins timeline 35, while the replaced site may continue to fail over.</summary>
    [Theory]
    [InlineData(2, 2, false)]
    [InlineData(3, 2, true)]
    [InlineData(5, 2, true)]
    [InlineData(35, 2, false)]
    [InlineData(35, 20, false)]
    public void A_promotion_skips_a_manual_promotion_but_not_a_forced_move(int timeline, int primaryTimeline, bool isSkipped) =>
        Assert.Equal(isSkipped, new AbandonedTimeline("1", timeline).IsJustAbove(primaryTimeline));

    [Fact]
    public void A_record_keeps_every_timeline_without_a_leader()
    {
        var stored = new AbandonedTimeline("1", 4) { Unled = [4] };

        var extended = new AbandonedTimeline("1", 3) { Unled = [3] }.AddTo(stored);

        Assert.Equal(4, extended!.Timeline);
        Assert.Equal([4, 3], extended.Unled);
        Assert.Equal([4], new AbandonedTimeline("1", 5).AddTo(stored)!.Unled);
        Assert.Null(new AbandonedTimeline("1", 4).AddTo(stored));
        Assert.Null(new AbandonedTimeline("2", 2).AddTo(stored)!.Unled);
    }
}
