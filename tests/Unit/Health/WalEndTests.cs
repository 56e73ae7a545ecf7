using PgCluster.Engine.Cluster;
using PgCluster.Engine.Operations;

namespace PgCluster.Tests.Unit.Health;

public sealed class WalEndTests
{
    [Fact]
    public void Lag_is_measured_from_the_write_position_of_the_primary()
    {
        var end = WalEnd.Of([Primary(100), Standby(90, NodeState.Running)], new LastLeader("p", 1, "t", new Lsn(300)));

        Assert.Equal(10, end.BytesBehind(Standby(90)));
        Assert.True(end.Serves(Standby(90, NodeState.Running)));
        Assert.False(end.Serves(Standby(100)));
        Assert.Null(end.SecondsBehind(Standby(100)));
    }

    [Fact]
    public void Lag_is_unknown_with_two_primaries()
    {
        var end = WalEnd.Of([Primary(100), Primary(200)], null);

        Assert.Null(end.BytesBehind(Standby(90)));
        Assert.False(end.Serves(Standby(90)));
    }

    [Fact]
    public void Without_a_primary_lag_is_measured_from_the_furthest_recorded_or_received_position()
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
    public void A_position_on_an_older_timeline_is_ignored()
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
