using Microsoft.Extensions.Logging.Abstractions;
using NSubstitute;
using PgCluster.Engine.Cluster;
using PgCluster.Engine.Configuration;
using PgCluster.Engine.Health;
using PgCluster.Engine.Node;
using PgCluster.Engine.Ports;
using PgCluster.Engine.Store;
using PgCluster.Tests.Unit.Support;

namespace PgCluster.Tests.Unit.Node;

/// <summary>An agent just before and after an in-place upgrade.</summary>
public sealed class FollowedAgentTests : IAsyncDisposable
{
    private static readonly TimeSpan Budget = TimeSpan.FromSeconds(20);

    private readonly FakeTimeProvider _time = new();
    private readonly IClusterStore _store = StoreSubstitute.Create();
    private readonly ClusterConfig _config = new()
    {
        Name = "c",
        Nodes = [Node("pg01"), Node("pg02")],
        Leader = new LeaderConfig { Failsafe = true },
    };

    private readonly NodeSupervisor _node;

    public FollowedAgentTests()
    {
        var server = ServerSubstitute.Create();
        server.ProbeAsync(Arg.Any<CancellationToken>()).Returns(new PostgresStatus { State = NodeState.Stopped });
        _store.ListAsync(Arg.Any<string>(), Arg.Any<CancellationToken>()).Returns(new StoreRange([], 1));
        _store.GetAsync(Arg.Any<string>(), Arg.Any<CancellationToken>()).Returns((StoreEntry?)null);
        _store.GetLockAsync(Arg.Any<string>(), Arg.Any<CancellationToken>()).Returns((StoreLockState?)null);
        _store.WatchAsync(Arg.Any<string>(), Arg.Any<bool>(), Arg.Any<long>(), Arg.Any<CancellationToken>())
            .Returns<IStoreWatch>(_ => throw new PgClusterException(Reason.StoreUnavailable, "no watch here"));
        _node = new NodeSupervisor(
            _config.Nodes[0], new ClusterMembership(_config, Members.Unread), server, Substitute.For<IDataDirectory>(), _store,
            Substitute.For<IClusterPeers>(),
            new HealthWatch(_config, _store, _time, NullLogger<HealthWatch>.Instance), Substitute.For<ISoftwareWatchdog>(), _time,
            NullLogger<NodeSupervisor>.Instance, "1", "here");
    }

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public ValueTask DisposeAsync() => _node.DisposeAsync();

    [Fact]
    public async Task An_agent_that_waits_for_initialization_is_idle_and_can_be_upgraded()
    {
        using var stop = new CancellationTokenSource();
        var running = _node.RunAsync(stop.Token);
        var rest = _node.WaitUntilIdleAsync(Token);
        await Task.WhenAny(rest, Task.Delay(Budget, Token));
        Assert.True(rest.IsCompletedSuccessfully);
        Assert.True(_node.Memory.Starting);

        await stop.CancelAsync();
        await running.WaitAsync(Budget, Token);
    }

    [Fact]
    public async Task A_successor_agent_refuses_to_vote_while_a_promise_of_its_predecessor_may_be_valid()
    {
        // The successor was created long before its predecessor exits.
        _time.Advance(_config.Leader.Ttl * 2);
        _node.ContinueFrom(null);
        _time.Advance(_config.Leader.Ttl / 2);

        var refused = await Assert.ThrowsAsync<PgClusterException>(() => _node.Commands.VoteAsync(Token));
        Assert.Equal(Reason.PlanStale, refused.Reason);
    }

    private static NodeConfig Node(string name) =>
        new() { Name = name, Host = name, Agent = new HostPort(name, 1), Http = new HostPort(name, 2) };
}
