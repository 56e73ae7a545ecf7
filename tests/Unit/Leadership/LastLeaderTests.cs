using PgCluster.Engine.Leadership;

namespace PgCluster.Tests.Unit.Leadership;

public sealed class LastLeaderTests
{
    [Theory]
    [InlineData(4, 4, null, 5)]
    [InlineData(4, 5, 4, 6)]
    [InlineData(4, 4, 6, 7)]
    [InlineData(7, 4, null, 8)]
    public void A_promotion_takes_a_timeline_that_no_earlier_leader_can_have_used(int own, int last, int? replaced, int next) =>
        Assert.Equal(next, LastLeader.NextTimeline(own, new("pg01", last, "t") { ReplacedTimeline = replaced }));
}
