using PgCluster.Engine.Cluster;
using PgCluster.Engine.Operations;

namespace PgCluster.Tests.Unit.Health;

public sealed class WalEndTests
{
    [Fact]
    public void A_standbys_lag_is_counted_from_where_the_primary_writes()
    {
        var end = WalEnd.Of([Primary(100), Standby(90, NodeState.Running)], new LastLeader("p", 1, "t", new Lsn(300)));

        Assert.Equal(10, end.BytesBehind(Standby(90)));
        Assert.True(end.Serves(Standby(90, NodeState.Running)));
        Assert.False(end.Serves(Standby(100)));
        Assert.Null(end.SecondsBehind(Standby(100)));
    }

    [Fact]
    public void Two_primaries_leave_it_open_who_is_behind()
    {
        var end = WalEnd.Of([Primary(100), Primary(200)], null);

        Assert.Null(end.BytesBehind(Standby(90)));
        Assert.False(end.Serves(Standby(90)));
    }

    [Fact]
    public void Without_a_primary_it_is_counted_from_the_leaders_last_word_or_from_what_a_standby_has_received_since()
    {
        PostgresStatus[] standbys = [Standby(90), Standby(100)];
        Assert.Equal(30, WalEnd.Of(standbys, new LastLeader("p", 1, "t", new Lsn(120))).BytesBehind(Standby(90)));
        Assert.Equal(10, WalEnd.Of(standbys, new LastLeader("p", 1, "t", new Lsn(80))).BytesBehind(Standby(90)));
        Assert.Equal(10, WalEnd.Of(standbys, null).BytesBehind(Standby(90)));
        Assert.Null(WalEnd.Of([], null).BytesBehind(Standby(90)));
    }

    [Fact]
    public void Without_a_primary_a_standby_that_has_everything_is_up_to_date_although_it_does_not_stream()
    {
        var end = WalEnd.Of([Standby(100), Standby(90)], null);

        Assert.True(end.Serves(Standby(90)));
        Assert.Equal(0, end.SecondsBehind(Standby(100)));
        Assert.Null(end.SecondsBehind(Standby(90)));
        Assert.False(end.Serves(Standby(100, NodeState.Starting)));
    }

    [Fact]
    public void A_position_on_an_older_timeline_says_nothing_about_the_newest()
    {
        var end = WalEnd.Of([Standby(100) with { Timeline = 2 }, Standby(500)], new LastLeader("p", 1, "t", new Lsn(400)));

        Assert.Equal(new Lsn(100), end.Lsn);
        Assert.False(end.Serves(Standby(500)));
        Assert.Null(end.BytesBehind(Standby(500)));
    }

    private static PostgresStatus Primary(ulong lsn) =>
        new() { State = NodeState.Running, Role = NodeRole.Primary, Timeline = 1, Lsn = new Lsn(lsn) };

    private static PostgresStatus Standby(ulong lsn, NodeState state = NodeState.NotStreaming) =>
        new() { State = state, Role = NodeRole.Standby, Timeline = 1, Lsn = new Lsn(lsn), ReplayLsn = new Lsn(lsn) };
}
