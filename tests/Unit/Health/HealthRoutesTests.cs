using PgCluster.Engine.Configuration;
using PgCluster.Engine.Operations;

namespace PgCluster.Tests.Unit.Health;

public sealed class HealthRoutesTests
{
    private static readonly NodeConfig Node = new() { Name = "n", Host = "h", Agent = new("h", 1), Http = new("h", 2), Tags = ["dc=east"] };

    // It has received everything, and has 2 kB left to replay.
    private static readonly RouteFacts Standby = new(
        Node, new() { State = NodeState.Running, Role = NodeRole.Standby, Lsn = new(4096), ReplayLsn = new(2048) }, SyncState.Async,
        new(HasPrimary: true, 0, new(4096)), IsSuspended: false, MaxLag: 4096);

    private static readonly Dictionary<string, RouteFacts> Nodes = new()
    {
        ["primary"] = Standby with { Server = new() { State = NodeState.Running, Role = NodeRole.Primary }, SyncState = SyncState.None },
        ["starting"] = Standby with { Server = new() { State = NodeState.Starting, Role = NodeRole.Primary } },
        ["async"] = Standby,
        ["sync"] = Standby with { SyncState = SyncState.Sync },
        ["quorum"] = Standby with { SyncState = SyncState.Quorum },
        ["hidden"] = Standby with { Node = Node with { NoLoadBalance = true } },
        ["cut"] = Standby with { Server = Standby.Server with { State = NodeState.NotStreaming } },
    };

    [Theory]
    [InlineData("/", "primary")]
    [InlineData("/leader?tag_dc=west", "primary")]
    [InlineData("/standby-leader", "")]
    [InlineData("/replica", "async sync quorum")]
    [InlineData("/replica?lag=2kB&tag_dc=east&tag_nosync=false", "async sync quorum")]
    [InlineData("/replica?lag=1024", "")]
    [InlineData("/replica?tag_dc=west", "")]
    [InlineData("/async", "async")]
    [InlineData("/sync", "sync")]
    [InlineData("/quorum", "quorum")]
    [InlineData("/read-only", "primary async sync quorum")]
    [InlineData("/read-only?lag=1kB", "primary")]
    [InlineData("/read-only-sync", "primary sync")]
    [InlineData("/read-only-quorum", "primary quorum")]
    [InlineData("/health", "primary async sync quorum hidden cut")]
    [InlineData("/readiness", "primary async sync quorum hidden")]
    [InlineData("/readiness?lag=0", "primary")]
    [InlineData("/readiness?lag=0&mode=write", "primary async sync quorum hidden")]
    public void Each_route_matches_the_expected_nodes(string request, string expected) => Assert.Equal(
        expected,
        string.Join(' ', Nodes.Where(n => HealthRoutes.Holds(request.Split('?')[0], n.Value, Parse(request))).Select(n => n.Key)));

    [Theory]
    [InlineData("dc=east")]
    [InlineData("replication_state=nonsense")]
    [InlineData("lag=much")]
    public void An_unknown_filter_is_named(string filter) =>
        Assert.Contains(filter, Assert.Throws<FormatException>(() => Parse("/?" + filter)).Message, StringComparison.Ordinal);

    private static RouteFilter Parse(string request) =>
        RouteFilter.Parse(request.Split('?', '&').Skip(1).Select(pair => (pair.Split('=')[0], pair.Split('=')[1])));
}
