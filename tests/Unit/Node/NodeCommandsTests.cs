using Microsoft.Extensions.Logging.Abstractions;
using NSubstitute;
using PgCluster.Engine.Cluster;
using PgCluster.Engine.Configuration;
using PgCluster.Engine.Health;
using PgCluster.Engine.Node;
using PgCluster.Engine.Ports;
using PgCluster.Engine.Store;
using PgCluster.Tests.Unit.Leadership;
using PgCluster.Tests.Unit.Support;

namespace PgCluster.Tests.Unit.Node;

/// <summary>Recovery of a primary that an operation stopped, or began to stop, but did not replace.</summary>
public sealed class NodeCommandsTests : IAsyncDisposable
{
    private static readonly TimeSpan Expiry = TimeSpan.FromSeconds(25);

    private static readonly ClusterConfig Config = new()
    {
        Name = "c",

        // Timers are recognized by their length, and the default equals the timeout of the check before a primary starts.
        Agent = new() { KeyRetryInterval = TimeSpan.FromMilliseconds(700) },
        Nodes =
        [
            .. new[] { "pg01", "pg02" }.Select(
                name => new NodeConfig { Name = name, Host = name, Agent = new HostPort(name, 8432), Http = new HostPort(name, 8433) })
        ],
    };

    private static readonly OperationToken Operation = new("op", "/master/1", 1);

    private readonly FakeTimeProvider _time = new();
    private readonly FakeLeaderStore _store;
    private readonly IPostgresServer _server = ServerSubstitute.Create();
    private readonly NodeSupervisor _agent;

    public NodeCommandsTests()
    {
        _store =
            new FakeLeaderStore(_time) { Lock = new StoreLockState(Operation.LockKey, Operation.LockRevision, new LockHolder("it", "it")) };
        _store.Put(StoreKeys.Operation, new OperationDecision(Operation.Id, DecisionState.Running, "pg01", "pg02").ToJson());
        _agent = new NodeSupervisor(
            Config.Nodes[0], new ClusterMembership(Config, Members.Unread), _server, Substitute.For<IDataDirectory>(), _store,
            Substitute.For<IClusterPeers>(),
            new HealthWatch(Config, _store, _time, NullLogger<HealthWatch>.Instance), new FakeGuard(_time), _time,
            NullLogger<NodeSupervisor>.Instance, "1", "m");
    }

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public ValueTask DisposeAsync() => _agent.DisposeAsync();

    [Fact]
    public async Task A_hanging_shutdown_is_forced_before_the_primary_is_restarted()
    {
        var serves = new PostgresStatus
        {
            State = NodeState.Running, Role = NodeRole.Primary, PostmasterPid = 77, Timeline = 1,
            Standbys = [new ReplicationPeer("pg02", "streaming", SyncState.Sync, null, null, null)],
        };
        _server.ProbeAsync(Arg.Any<CancellationToken>()).Returns(serves, serves with { State = NodeState.Starting });
        _server.Process.StopAsync(Arg.Is<ShutdownMode>(mode => mode != ShutdownMode.Immediate), Arg.Any<CancellationToken>())
            .Returns(async call =>
            {
                await Task.Delay(Timeout.Infinite, call.Arg<CancellationToken>());
                return new PostgresShutdown(true, Lsn.Zero, 1);
            });
        using (var budget = new CancellationTokenSource())
        {
            var stop = _agent.Commands.StopPrimaryAsync(Operation, "pg02", Expiry, budget.Token);
            await budget.CancelAsync();
            await Assert.ThrowsAnyAsync<OperationCanceledException>(() => stop);
        }

        var undo = _agent.Commands.RestartPrimaryAsync(Operation, Token);
        await _time.WhenTimerAsync(TimeSpan.FromSeconds(1));
        _time.Advance(TimeSpan.FromSeconds(1));
        await undo.WaitAsync(TimeSpan.FromSeconds(20), Token);

        Received.InOrder(() =>
        {
            _server.Process.StopAsync(ShutdownMode.Immediate, Arg.Any<CancellationToken>());
            _server.Process.StartAsync(Arg.Any<CancellationToken>());
        });
    }

    [Fact]
    public async Task The_restart_after_an_abandoned_operation_is_retried_when_the_disk_is_full()
    {
        _server.ProbeAsync(Arg.Any<CancellationToken>())
            .Returns(new PostgresStatus { State = NodeState.Stopped, Role = NodeRole.Primary, Timeline = 1 });
        _server.Process.StartAsync(Arg.Any<CancellationToken>())
            .Returns(Task.FromException(new IOException("No space left on device")), Task.CompletedTask);

        _agent.Commands.ArmReturnTimer(Operation.Id, null, Expiry);
        await _time.WhenTimerAsync(Expiry);
        _time.Advance(Expiry);
        await _time.WhenTimerAsync(Config.Agent.KeyRetryInterval);
        _time.Advance(Config.Agent.KeyRetryInterval);

        await _agent.Commands.ReturnTimer.WaitAsync(TimeSpan.FromSeconds(20), Token);
        await _server.Process.Received(2).StartAsync(Arg.Any<CancellationToken>());
    }
}
