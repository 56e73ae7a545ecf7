using PgCluster.Engine.Cluster;
using PgCluster.Engine.Configuration;
using PgCluster.Engine.Features.Switchover;

namespace PgCluster.Tests.Unit.Switchover;

public sealed class RouteRuleTests
{
    private const string Ours = "7001";
    private const string Theirs = "7002";

    private static readonly ClusterConfig Cluster = new()
    {
        Name = "shop",
        Nodes = [new NodeConfig { Name = "pg01", Host = "db1", Port = 5432, Agent = new("db1", 1), Http = new("db1", 2) }],
        Poolers = [new PoolerConfig { Name = "pg01", Node = "pg01", Host = "db1", Keeper = new("db1", 1) }],
    };

    [Theory]
    [InlineData("db1", "next", Ours, true, true)]
    [InlineData("alias", "next", Ours, true, true)]
    [InlineData("localhost", "next", Ours, true, true)]
    [InlineData("db1", "next", null, false, true)]
    [InlineData("db3", "app", Theirs, false, false)]
    [InlineData("db3", "app", Ours, false, false)]
    [InlineData("db3", "app", null, false, false)]
    public void Poolers_track_the_primary_only_for_a_target_on_a_current_member(
        string host, string database, string? system, bool sameServer, bool inCluster) =>
        Assert.Equal(inCluster, Decide(Target(host, database, system), new(new("db1", 5432), Ours, sameServer)).InCluster);

    [Theory]
    [InlineData("db3", Theirs, Theirs, Ours, "is not a server of cluster shop")]
    [InlineData("db1", Theirs, Ours, Ours, "has the address of node pg01")]
    [InlineData("db1", Theirs, Ours, null, "has the address of node pg01")]
    [InlineData("db1", null, null, Ours, "would still point to the source")]
    [InlineData("localhost", Theirs, Ours, Ours, "loopback")]
    public void A_move_that_would_not_move_the_clients_is_refused(string host, string? target, string? source, string? cluster, string why)
    {
        var error = Assert.Throws<PgClusterException>(
            () => RouteRule.Decide(Target(host, "app", target), null, new(new("db1", 5432), source), Cluster, cluster));

        Assert.Contains(why, error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Redirected_clients_can_move_again_or_return_but_not_to_their_current_database()
    {
        var away = Target("db3", "app", Theirs) with { State = RedirectState.Active };
        var servers = new MoveServers(new PrimaryAddress("db3", 5432), Theirs);

        Assert.True(Decide(Target("db1", "app", Ours), servers, away).InCluster);
        Assert.False(Decide(Target("db3", "next", Theirs), servers with { SameServer = true }, away).InCluster);
        Assert.Throws<PgClusterException>(() => Decide(Target("db3", "app", Theirs), servers, away));
    }

    private static Redirect Decide(Redirect wanted, MoveServers servers, Redirect? before = null) =>
        RouteRule.Decide(wanted, before, servers, Cluster, Ours);

    private static Redirect Target(string host, string database, string? system) =>
        new(Guid.Empty, RedirectState.Pending, host, 5432, database, "app") { SystemIdentifier = system };
}
