using PgCluster.Engine.Cluster;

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

    [Theory]
    [InlineData(100UL, true)]
    [InlineData(99UL, false)]
    public void A_promotion_keeps_the_replicated_position_unless_it_forks_before_it(ulong fork, bool isKept)
    {
        var promoted = LastLeader.Promoted("pg02", 2, new(fork), new("pg01", 1, "t") { Replicated = new(100) });

        Assert.Equal(isKept ? new Lsn(100) : null, promoted.Replicated);
    }
}
