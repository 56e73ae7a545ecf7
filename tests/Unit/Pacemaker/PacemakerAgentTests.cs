using System.Collections.Concurrent;
using Grpc.Core;
using NSubstitute;
using NSubstitute.ExceptionExtensions;
using PgCluster.Agent.Pacemaker;
using PgCluster.Agent.Services;
using PgCluster.Engine.Cluster;
using PgCluster.Engine.Configuration;
using PgCluster.Engine.Managers.Pacemaker;
using PgCluster.Engine.Ports;
using PgCluster.Engine.Replication;
using PgCluster.Engine.Store;
using PgCluster.Tests.Unit.Support;

namespace PgCluster.Tests.Unit.Pacemaker;

/// <summary>The automatic actions and the commands of pg01's agent, over mocked ports.</summary>
public sealed class PacemakerAgentTests : IAsyncDisposable
{
    private static readonly UpstreamAddress Primary = new("pg02", "10.0.0.2", 5432);

    private readonly IPacemaker _pacemaker = Substitute.For<IPacemaker>();
    private readonly IPostgresServer _server = ServerSubstitute.Create();
    private readonly IServerProbe _servers = Substitute.For<IServerProbe>();
    private readonly IClusterStore _store = StoreSubstitute.Create();
    private readonly RecordingLogger<PacemakerSupervisor> _log = new();
    private readonly PacemakerSupervisor _agent;

    // A minimal in-memory substitute for etcd.
    private readonly ConcurrentDictionary<string, StoreEntry> _keys = new(StringComparer.Ordinal);
    // The commands that the agent has given to Pacemaker, and "touch" or "rm" for the lock file.
    private readonly ConcurrentQueue<string> _done = [];
    private readonly Lock _writing = new();
    private long _revision = 10;

    public PacemakerAgentTests()
    {
        var config = new ClusterConfig
        {
            Name = "test",
            Manager = ClusterManager.Pacemaker,
            Nodes =
            [
                .. Enumerable.Range(1, 3).Select(i => new NodeConfig
                {
                    Name = $"pg0{i}",
                    Host = $"10.0.0.{i}",
                    Agent = new HostPort($"10.0.0.{i}", 7432),
                    Http = new HostPort($"10.0.0.{i}", 8432)
                })
            ],
            Pacemaker = new PacemakerConfig { PollInterval = TimeSpan.FromMilliseconds(5) },
            Failover =
                new FailoverConfig { HealthCheckTimeout = TimeSpan.FromMilliseconds(200), FollowTimeout = TimeSpan.FromMilliseconds(200) },
        };
        _store.GetAsync(default!, Token).ReturnsForAnyArgs(c => Task.FromResult(Get(c.ArgAt<string>(0))));
        _store.ListAsync(default!, Token).ReturnsForAnyArgs(c => Task.FromResult(
            new StoreRange([.. _keys.Values.Where(e => e.Key.StartsWith(c.ArgAt<string>(0) ?? "", StringComparison.Ordinal))], _revision)));
        _store.DeleteAsync(default!, Token).ReturnsForAnyArgs(c => Task.FromResult(Remove(c.ArgAt<string>(0))));
        _store.CommitAsync(default!, default!, Token).ReturnsForAnyArgs(
            c => Task.FromResult(Commit(c.ArgAt<IReadOnlyList<StoreCondition>>(0), c.ArgAt<IReadOnlyList<StoreOperation>>(1))));
        _store.GetLockAsync(default!, Token).ReturnsForAnyArgs(_ => Task.FromResult(
            _keys.TryGetValue("/master/lock", out var held)
                ? new StoreLockState(held.Key, held.CreateRevision, new LockHolder("ann", ""))
                : null));
        _store.WatchAsync(default!, default, default, Token)
            .ThrowsAsyncForAnyArgs(new PgClusterException(Reason.StoreUnavailable, "no watch"));
        _pacemaker.WatchAsync(Token).ReturnsForAnyArgs(_ => throw new PgClusterException(Reason.MissingProgram, "no crm_mon"));
        _pacemaker.When(p => p.RemoveLockFile(Arg.Any<string>())).Do(_ => _done.Enqueue("rm"));
        _pacemaker.When(p => p.CreateLockFile(Arg.Any<string>())).Do(_ => _done.Enqueue("touch"));
        _pacemaker.SetStandbyAsync(default!, default, Token).ReturnsForAnyArgs(c => Did($"standby {c.ArgAt<bool>(1)}"));
        _pacemaker.RefreshAsync(default!, default!, Token).ReturnsForAnyArgs(_ => Did("refresh"));
        _pacemaker.MoveAsync(default!, default!, default, Token).ReturnsForAnyArgs(c => Did($"move {c.ArgAt<string>(1)}"));
        _pacemaker.ClearAsync(default!, Token).ReturnsForAnyArgs(_ => Did("clear"));
        _pacemaker.SetMaintenanceAsync(default, Token).ReturnsForAnyArgs(c => Did($"maintenance {c.ArgAt<bool>(0)}"));
        _server.ProbeAsync(Token)
            .ReturnsForAnyArgs(_ => Task.FromResult(new PostgresStatus { State = NodeState.Stopped, Role = NodeRole.Primary }));
        _agent = new PacemakerSupervisor(
            config.Nodes[0], config, _server, _servers, _pacemaker, _store, TimeProvider.System, _log, "1", "m");
        SetCib(SampleCib.Of("STOP", "PRI", "HS:sync"));
    }

    private PacemakerMigration Migration => new(_agent.Commands);

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public ValueTask DisposeAsync() => _agent.DisposeAsync();

    [Fact]
    public async Task Role_changes_are_logged_once_and_in_order()
    {
        // Each state is read twice.
        Cib[] states =
        [
            SampleCib.Of("HS:sync", "HS:async", "PRI"), SampleCib.Of("HS:async", "PRI", "HS:sync"),
            SampleCib.Of("HS:async", "HS:sync", "PRI"),
        ];
        var seen = new Queue<Cib>(states.SelectMany(cib => new[] { cib, cib }));
        _pacemaker.ReadAsync(Token).ReturnsForAnyArgs(_ => Task.FromResult(seen.Count > 1 ? seen.Dequeue() : seen.Peek()));
        await RunUntilAsync(() => RoleMessages().Count >= 3 && seen.Count == 1);

        Assert.Equal(
            [
                "Pacemaker reports pg03 as the primary and pg01 as the synchronous standby",
                "Pacemaker reports pg02 as the primary and pg03 as the synchronous standby",
                "Pacemaker reports pg03 as the primary and pg02 as the synchronous standby"
            ],
            RoleMessages());
        Assert.Equal("10.0.0.3", _keys["/master"].Value);
    }

    [Fact]
    public async Task A_changed_or_deleted_primary_key_is_rewritten()
    {
        Put("/master", "10.0.0.9");
        await RunUntilAsync(() => _keys["/master"].Value == "10.0.0.2");

        Remove("/master");
        await RunUntilAsync(() => _keys.TryGetValue("/master", out var entry) && entry.Value == "10.0.0.2");
    }

    [Theory]
    [InlineData(false, 1)]
    [InlineData(true, 0)]
    public async Task A_promotion_is_added_to_the_history_once_unless_a_planned_failover_has_requested_it(bool isPlanned, int entries)
    {
        _store.PutAsync(default!, default!, default, Token)
            .ReturnsForAnyArgs(c => Task.FromResult(Put(c.ArgAt<string>(0), c.ArgAt<string>(1)).ModRevision));
        if (isPlanned)
        {
            var group = PacemakerRoles.Of(SampleCib.Of("STOP", "PRI", "HS:sync")).Resource.Group!;
            var move = new PendingCleanup(CleanupKind.Move, group, Put("/master/lock", "").Key, PendingCleanup.AnyRevision);
            Put(move.Key, move.ToJson());
        }

        // The second time, the key was only edited.
        for (var round = 0; round < 2; round++)
        {
            Put("/master", "10.0.0.3");
            await RunUntilAsync(() => _keys["/master"].Value == "10.0.0.2");
        }

        var history = _keys.Values.Where(e => e.Key.StartsWith(StoreKeys.History, StringComparison.Ordinal))
            .Select(e => OperationHistory.FromJson(e.Value)!).ToList();
        Assert.Equal(entries, history.Count);
        Assert.All(history, report => Assert.Equal(("takeover", "pg03", "pg02"), (report.Kind, report.OldPrimary, report.NewPrimary)));
    }

    [Fact]
    public async Task Without_quorum_nothing_is_published()
    {
        SetCib(SampleCib.Parse(["STOP", "PRI", "HS:sync"], quorum: false, maintenance: false));
        await RunUntilAsync(() => Logged().Any(m => m.Contains("no quorum", StringComparison.Ordinal)));

        Assert.DoesNotContain("/master", _keys.Keys);
        Assert.Equal(
            Reason.NoQuorum, (await Assert.ThrowsAsync<PgClusterException>(() => _agent.Commands.FindSynchronousAsync(Token))).Reason);
    }

    [Fact]
    public async Task A_local_primary_is_published_once_it_accepts_writes()
    {
        SetCib(SampleCib.Of("PRI", "HS:sync", "HS:potential"));
        var rounds = 0;
        _pacemaker.ReadAsync(Token).ReturnsForAnyArgs(
            _ => Task.FromResult(rounds++ < 100 ? SampleCib.Of("PRI", "HS:sync", "HS:potential") : throw new InvalidOperationException()));
        await RunUntilAsync(() => rounds > 3);
        Assert.DoesNotContain("/master", _keys.Keys);

        _server.ProbeAsync(Token).ReturnsForAnyArgs(
            _ => Task.FromResult(new PostgresStatus { State = NodeState.Running, Role = NodeRole.Primary, PostmasterPid = 7 }));
        await RunUntilAsync(() => _keys.ContainsKey("/master"));
        Assert.Equal("10.0.0.1", _keys["/master"].Value);
    }

    [Fact]
    public async Task A_delayed_agent_does_not_overwrite_a_newer_primary_key()
    {
        Put("/master", "10.0.0.1");
        _pacemaker.ReadAsync(Token).ReturnsForAnyArgs(_ =>
        {
            // Another agent publishes the next primary during the query.
            Put("/master", "10.0.0.3");
            return Task.FromResult(SampleCib.Of("STOP", "PRI", "HS:sync"));
        });
        // The agent lists the pending cleanups in every round, so this counts its rounds.
        var rounds = 0;
        _store.ListAsync(PendingCleanup.Prefix, Arg.Any<CancellationToken>()).Returns(_ =>
        {
            rounds++;
            return Task.FromResult(new StoreRange([], 1));
        });
        await RunUntilAsync(() => rounds > 4);

        Assert.Equal("10.0.0.3", _keys["/master"].Value);
    }

    [Fact]
    public async Task An_old_primary_that_has_not_diverged_is_restarted_after_its_lock_file_is_removed()
    {
        HasLockFile();
        Inspected(own: "0/3000100", fork: "0/3000100");
        await RunUntilAsync(() => _done.Contains("refresh"));

        Assert.Equal(["rm", "refresh"], _done);
    }

    [Fact]
    public async Task A_start_that_Pacemaker_has_planned_is_left_alone_until_it_has_failed()
    {
        HasLockFile();
        Inspected(own: "0/3000100", fork: "0/3000100");
        SetStartPlanned(true);
        await RunUntilAsync(() => PacemakerCalls(nameof(IPacemaker.IsStartPlannedAsync)) > 3);
        Assert.Equal(["rm"], _done);

        // A postmaster appears, and exits during recovery.
        SetServer(NodeState.Starting, postmasterPid: 7);
        await RunRoundsAsync(2);
        SetServer(NodeState.Stopped, postmasterPid: 0);
        SetStartPlanned(false);
        await RunRoundsAsync(4);
        Assert.Equal(["rm", "refresh"], _done);
    }

    [Fact]
    public async Task A_start_that_fails_after_the_refresh_is_retried_only_once()
    {
        HasLockFile();
        Inspected(own: "0/3000100", fork: "0/3000100");
        await RunRoundsAsync(4);
        Assert.Equal(["rm", "refresh"], _done);

        SetCib(RecordedFailure());
        await RunRoundsAsync(4);
        Assert.Equal(["rm", "refresh", "refresh"], _done);
    }

    [Fact]
    public async Task An_old_primary_is_restarted_although_the_simulation_fails()
    {
        HasLockFile();
        Inspected(own: "0/3000100", fork: "0/3000100");
        _pacemaker.IsStartPlannedAsync(default!, default!, Token)
            .ThrowsAsyncForAnyArgs(new PgClusterException(Reason.MissingProgram, "no crm_simulate"));
        await RunRoundsAsync(4);

        Assert.Equal(["rm", "refresh"], _done);
        Assert.Single(Logged(), m => m.Contains("no crm_simulate", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData(true, 0)]
    [InlineData(false, 1)]
    public async Task A_repair_of_a_server_that_can_follow_refreshes_it_unless_its_start_is_planned(bool isPlanned, int refreshes)
    {
        Inspected(own: "0/3000100", fork: "0/3000100");
        SetStartPlanned(isPlanned);

        Assert.Equal(RejoinMethod.Follow, (await RejoinAsync(RepairMethod.Auto, RejoinMethod.Follow)).Method);
        Assert.Equal(Enumerable.Repeat("refresh", refreshes), _done);
    }

    [Fact]
    public async Task A_server_that_Pacemaker_has_started_by_itself_is_not_refreshed_when_it_stops_later()
    {
        Inspected(own: "0/3000100", fork: "0/3000100");
        SetStartPlanned(true);
        await RejoinAsync(RepairMethod.Auto, RejoinMethod.Follow);

        SetStartPlanned(false);
        SetServer(NodeState.Running, postmasterPid: 7);
        await RunRoundsAsync(2);
        SetServer(NodeState.Stopped, postmasterPid: 0);
        SetCib(RecordedFailure());
        await RunRoundsAsync(2);

        Assert.Empty(_done);
    }

    [Fact]
    public async Task A_diverged_old_primary_stays_down_and_is_logged_once()
    {
        HasLockFile();
        Inspected(own: "0/3000200", fork: "0/3000100");
        await RunUntilAsync(
            () => Logged().Any(m => m.Contains("needs a repair", StringComparison.Ordinal)) && _server.CallsOf("InspectAsync") > 3);

        Assert.Empty(_done);
        Assert.Single(Logged(), m => m.Contains("needs a repair", StringComparison.Ordinal));
    }

    [Fact]
    public async Task The_lock_file_is_kept_while_there_is_no_primary()
    {
        HasLockFile();
        SetCib(SampleCib.Of("STOP", "HS:alone", "HS:sync"));
        // The agent lists the pending cleanups in every round, so this counts its rounds.
        var rounds = 0;
        _store.ListAsync(PendingCleanup.Prefix, Arg.Any<CancellationToken>()).Returns(_ =>
        {
            rounds++;
            return Task.FromResult(new StoreRange([], 1));
        });
        await RunUntilAsync(() => rounds > 4);

        Assert.Empty(_done);
    }

    [Fact]
    public async Task A_move_is_recorded_before_it_is_requested_and_cleared_when_its_lock_is_gone()
    {
        var held = Put("/master/lock", "");
        var operation = new OperationToken("op1", held.Key, held.CreateRevision);
        _pacemaker.MoveAsync(default!, default!, default, Token)
            .ReturnsForAnyArgs(_ => Did(_keys.ContainsKey("/pacemaker/move/pgsql-clone") ? "move on record" : "move"));
        _done.Clear();
        await _agent.Commands.MoveAsync(operation, "pg03", Token);
        Assert.Equal(["move on record"], _done);

        var rounds = 0;
        _pacemaker.ReadAsync(Token).ReturnsForAnyArgs(_ =>
        {
            rounds++;
            return Task.FromResult(SampleCib.Of("STOP", "PRI", "HS:sync"));
        });
        await RunUntilAsync(() => rounds > 3);
        Assert.Equal(["move on record"], _done);

        // The caller has died and its lease has expired. Another caller may hold the lock.
        Remove("/master/lock");
        await RunUntilAsync(() => _done.Contains("clear"));
        Assert.DoesNotContain("/pacemaker/move/pgsql-clone", _keys.Keys);
    }

    [Theory]
    [InlineData("pg01", "it does not")]
    [InlineData("pg02", "PRI")]
    [InlineData("pg09", "unknown to Pacemaker")]
    public async Task A_move_to_any_node_but_the_synchronous_standby_is_refused(string target, string evidence)
    {
        SetCib(SampleCib.Of("it does not stream", "PRI", "HS:sync"));
        var held = Put("/master/lock", "");

        var refused = await Assert.ThrowsAsync<PgClusterException>(
            () => _agent.Commands.MoveAsync(new OperationToken("op1", held.Key, held.CreateRevision), target, Token));
        Assert.Equal(Reason.NoEligibleCandidate, refused.Reason);
        Assert.Contains(evidence, refused.Message, StringComparison.Ordinal);
        Assert.Empty(_done);
        Assert.DoesNotContain(_keys.Keys, k => k.StartsWith("/pacemaker/", StringComparison.Ordinal));
    }

    [Fact]
    public async Task The_pgcm_migrate_call_moves_to_the_synchronous_standby_and_returns_its_address()
    {
        Put("/master/lock", "");

        Assert.Equal(("pg03", "10.0.0.3"), await Migration.MigrateAsync("pgcm", Token));
        Assert.Equal(["move pg03"], _done);
        await Migration.UnmigrateAsync(Token);
        Assert.Equal(["move pg03", "clear"], _done);
    }

    [Fact]
    public async Task The_pgcm_migrate_call_fails_with_the_error_messages_of_pgcm()
    {
        Put("/master/lock", "");
        _pacemaker.ReadAsync(Token).ThrowsAsyncForAnyArgs(new PgClusterException(Reason.PacemakerUnavailable, "oops"));
        await RefusedAsync(StatusCode.Unknown, "failed to query cib: pg01: oops");

        SetCib(SampleCib.Of("PRI", "HS:async", "HS:async"));
        await RefusedAsync(StatusCode.NotFound, "failed to find sync node");

        // A node that the configuration does not name is resolved by corosync.
        SetCib(SampleCib.Of("PRI", "HS:async", "HS:async", "HS:sync"));
        _pacemaker.GetAddressAsync("4", Arg.Any<CancellationToken>())
            .ThrowsAsync(new PgClusterException(Reason.PacemakerUnavailable, "no such node"));
        await RefusedAsync(StatusCode.Unknown, "failed to resolve sync host IP address: no such node");

        SetCib(SampleCib.Of("PRI", "HS:async", "HS:sync"));
        _pacemaker.MoveAsync(default!, default!, default, Token)
            .ThrowsAsyncForAnyArgs(new PgClusterException(Reason.PacemakerUnavailable, "no"));
        _done.Clear();
        await RefusedAsync(StatusCode.Unknown, "'crm resource migrate pg03' failed: no");

        Remove("/master/lock");
        await RefusedAsync(StatusCode.Unknown, "'crm resource migrate pg03' failed: the cluster lock is not held; acquire it first");
        Assert.Empty(_done);
    }

    [Fact]
    public async Task Commands_from_a_caller_without_the_lock_are_refused()
    {
        var held = Put("/master/lock", "");

        Assert.Equal(Reason.LockLost, (await Assert.ThrowsAsync<PgClusterException>(
            () => _agent.Commands.MoveAsync(new OperationToken("op1", held.Key, held.CreateRevision + 1), "pg03", Token))).Reason);
        Assert.Equal(Reason.LockLost, (await Assert.ThrowsAsync<PgClusterException>(
            () => _agent.Commands.SettleAsync(new OperationToken("op1", "/master/other", 1), Primary, Token))).Reason);
        Assert.Empty(_done);
    }

    [Theory]
    [InlineData(ServerAnswer.Writes, 7)]
    [InlineData(ServerAnswer.Refused, 0)]
    internal async Task A_remote_promotion_completes_when_Pacemaker_the_server_and_the_key_agree(ServerAnswer answer, int timeline)
    {
        var held = Put("/master/lock", "");
        Put("/master", "10.0.0.2");
        // Pacemaker shows pg03 as the primary from its fourth read, and the server leaves recovery at its third probe.
        var (reads, asked) = (0, 0);
        _pacemaker.ReadAsync(Token).ReturnsForAnyArgs(
            _ => Task.FromResult(reads++ < 3 ? SampleCib.Of("HS:potential", "PRI", "HS:sync") : SampleCib.Of("HS:sync", "STOP", "PRI")));
        _servers.LookAsync(default!, default, Token).ReturnsForAnyArgs(c => Task.FromResult(
            new ServerProbeResult(c.ArgAt<NodeConfig>(0).Name, asked++ < 2 ? ServerAnswer.Standby : answer, default, default, timeline)));

        var promotion = await _agent.Commands.WaitForPromotionAsync(
            new OperationToken("op1", held.Key, held.CreateRevision), "pg03", Token);

        Assert.Equal((timeline, "10.0.0.3", _keys["/master"].ModRevision), (promotion.Timeline, promotion.Address, promotion.Revision));
        Assert.Equal(3, asked);
    }

    [Fact]
    public async Task The_wait_for_a_remote_promotion_accepts_a_key_written_by_pgcm()
    {
        var held = Put("/master/lock", "");
        var before = Put("/master", "10.0.0.3");
        SetCib(SampleCib.Of("HS:sync", "STOP", "PRI"));
        _servers.LookAsync(default!, default, Token)
            .ReturnsForAnyArgs(Task.FromResult(new ServerProbeResult("pg03", ServerAnswer.Writes, default, default, 7)));

        Assert.Equal(before.ModRevision, (await _agent.Commands.WaitForPromotionAsync(
            new OperationToken("op1", held.Key, held.CreateRevision), "pg03", Token)).Revision);
    }

    [Fact]
    public async Task Commands_that_would_bypass_Pacemaker_are_refused()
    {
        var held = Put("/master/lock", "");
        var operation = Adapters.Peers.PeerMessages.ToWire(new OperationToken("op1", held.Key, held.CreateRevision));
        var service = new NodeAgentService(
            _agent.Commands, ClusterManager.Pacemaker,
            new(_store, Substitute.For<IClusterPeers>(), new ClusterConfig { Name = "c" }, TimeProvider.System, "pg01"));
        var call = Substitute.ForPartsOf<global::Grpc.Core.ServerCallContext>();
        call.UserState["__HttpContext"] = new Microsoft.AspNetCore.Http.DefaultHttpContext();
        Func<Task>[] orders =
        [
            () => service.Promote(new() { Operation = operation }, call), () => service.StopPrimary(new() { Operation = operation }, call),
            () => service.Follow(new() { Operation = operation }, call), () => service.RestartServer(new() { Operation = operation }, call),
            () => service.Vote(new(), call),
        ];

        foreach (var order in orders)
        {
            var refusal = await Assert.ThrowsAsync<PgClusterException>(order);
            Assert.Equal((Reason.NotSupportedHere, "use the tools of Pacemaker, such as pcs or crm"), (refusal.Reason, refusal.Remedy));
        }
    }

    [Fact]
    public async Task Pacemaker_maintenance_follows_the_suspension_unless_it_was_enabled_externally()
    {
        Put("/suspended", "{}");
        await RunUntilAsync(() => _done.Contains("maintenance True"));
        SetCib(SampleCib.Parse(["STOP", "PRI", "HS:sync"], quorum: true, maintenance: true));
        Remove("/suspended");
        await RunUntilAsync(() => _done.Contains("maintenance False"));

        // No agent enabled this maintenance mode.
        _done.Clear();
        Put("/suspended", "{}");
        Remove("/suspended");
        var rounds = 0;
        _pacemaker.ReadAsync(Token).ReturnsForAnyArgs(_ =>
        {
            rounds++;
            return Task.FromResult(SampleCib.Parse(["STOP", "PRI", "HS:sync"], quorum: true, maintenance: true));
        });
        await RunUntilAsync(() => rounds > 3);
        Assert.Empty(_done);
    }

    [Theory]
    [InlineData("/suspended")]
    [InlineData("/pacemaker/maintenance")]
    public async Task A_delayed_agent_reverts_maintenance_mode_if_the_suspension_has_ended(string gone)
    {
        Put("/suspended", "{}");
        _pacemaker.SetMaintenanceAsync(true, Arg.Any<CancellationToken>()).Returns(_ =>
        {
            // During the delay the cluster was resumed, and other agents removed the record.
            Remove("/suspended");
            Remove(gone);
            return Did("maintenance True");
        });
        await RunUntilAsync(() => _done.Contains("maintenance False"));

        Assert.Equal(["maintenance True", "maintenance False"], _done);
        Assert.DoesNotContain("/pacemaker/maintenance", _keys.Keys);
    }

    [Fact]
    public async Task A_move_is_cleared_if_its_lock_is_lost_during_the_request()
    {
        var held = Put("/master/lock", "");
        _pacemaker.MoveAsync(default!, default!, default, Token).ReturnsForAnyArgs(_ =>
        {
            Remove("/master/lock");
            return Did("move");
        });
        _done.Clear();

        Assert.Equal(Reason.LockLost, (await Assert.ThrowsAsync<PgClusterException>(
            () => _agent.Commands.MoveAsync(new OperationToken("op1", held.Key, held.CreateRevision), "pg03", Token))).Reason);
        Assert.Equal(["move", "clear"], _done);
        Assert.DoesNotContain("/pacemaker/move/pgsql-clone", _keys.Keys);
    }

    [Fact]
    public async Task The_agent_reports_its_status_while_Pacemaker_hangs()
    {
        Assert.Equal("pg02", (await _agent.Commands.GetStatusAsync(Token)).Pacemaker?.Primary);

        _pacemaker.ReadAsync(Token).ReturnsForAnyArgs(new TaskCompletionSource<Cib>().Task);
        Assert.Equal("pg02", (await _agent.Commands.GetStatusAsync(Token).WaitAsync(TimeSpan.FromSeconds(30), Token)).Pacemaker?.Primary);
    }

    [Fact]
    public async Task A_lock_file_prevents_Pacemaker_from_starting_the_server_during_a_rewind()
    {
        Inspected(own: "0/3000200", fork: "0/3000100");
        _server.StandbySource.RewindAsync(default!, default, Token).ReturnsForAnyArgs(_ =>
        {
            _done.Enqueue("rewind");
            _server.ProbeAsync(Token)
                .ReturnsForAnyArgs(new PostgresStatus { State = NodeState.Running, Role = NodeRole.Standby, PostmasterPid = 7 });
            return Task.FromResult(new RejoinResult(true, null));
        });

        Assert.Equal(RejoinMethod.Rewind, (await RejoinAsync(RepairMethod.Rewind, RejoinMethod.Rewind)).Method);
        Assert.Equal(["standby True", "touch", "rewind", "rm", "refresh", "standby False"], _done);
    }

    [Fact]
    public async Task The_wait_for_Pacemaker_to_start_a_reinitialized_standby_times_out()
    {
        Inspected(own: "0/3000200", fork: "0/3000100");
        _server.StandbySource.CloneAsync(default!, default, default, Token).ReturnsForAnyArgs(async c =>
        {
            SetCib(RecordedFailure());
            await c.ArgAt<Func<CancellationToken, Task>>(2)(Token);
            return new RejoinResult(true, null);
        });

        var late = await Assert.ThrowsAsync<PgClusterException>(
            () => RejoinAsync(RepairMethod.Clone, RejoinMethod.Clone).WaitAsync(TimeSpan.FromSeconds(30), Token));
        Assert.Equal(Reason.StepTimeout, late.Reason);
        Assert.Contains(
            "Pacemaker did not start the server of pg01 within 0.2 s: STOP, no data-status; no space is left", late.Message,
            StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_wait_for_Pacemaker_to_stop_a_server_times_out()
    {
        Inspected(own: "0/3000200", fork: "0/3000100");
        _server.ProbeAsync(Token)
            .ReturnsForAnyArgs(new PostgresStatus { State = NodeState.NotStreaming, Role = NodeRole.Standby, PostmasterPid = 7 });

        var late = await Assert.ThrowsAsync<PgClusterException>(
            () => RejoinAsync(RepairMethod.Rewind, RejoinMethod.Rewind).WaitAsync(TimeSpan.FromSeconds(30), Token));
        Assert.Contains("Pacemaker did not stop the server of pg01", late.Message, StringComparison.Ordinal);
        Assert.Equal(["standby True", "standby False"], _done);
    }

    [Fact]
    public async Task While_Pacemaker_is_in_maintenance_mode_no_server_is_repaired()
    {
        Inspected(own: "0/3000200", fork: "0/3000100");
        SetCib(SampleCib.Parse(["STOP", "PRI", "HS:sync"], quorum: true, maintenance: true));

        var refused = await Assert.ThrowsAsync<PgClusterException>(() => RejoinAsync(RepairMethod.Rewind, RejoinMethod.Rewind));
        Assert.Equal(Reason.PlanStale, refused.Reason);
        Assert.Empty(_done);
    }

    private Task<RejoinOutcome> RejoinAsync(RepairMethod asked, RejoinMethod planned)
    {
        var held = Put("/master/lock", "");
        return _agent.Commands.RejoinAsync(
            new OperationToken("op1", held.Key, held.CreateRevision), Primary, new RejoinOrder(asked, planned, null, false), Token);
    }

    /// <summary>Pacemaker could not start the server of pg01.</summary>
    private static Cib RecordedFailure() => Cib.Parse(SampleCib.Xml(["STOP", "PRI", "HS:sync"], quorum: true, maintenance: false).Replace(
        "<transient_attributes id=\"1\"><instance_attributes id=\"s0\">",
        """
        <lrm id="1"><lrm_resources><lrm_resource id="pgsql"><lrm_rsc_op id="l" rc-code="1" last-rc-change="5" exit-reason="no space is left"/></lrm_resource></lrm_resources></lrm>
        <transient_attributes id="1"><instance_attributes id="s0"><nvpair id="f" name="fail-count-pgsql#start_0" value="INFINITY"/>
        """, StringComparison.Ordinal));

    private async Task RefusedAsync(StatusCode status, string detail)
    {
        var refused = await Assert.ThrowsAsync<RpcException>(() => Migration.MigrateAsync("pgcm", Token));
        Assert.Equal((status, detail), (refused.StatusCode, refused.Status.Detail));
    }

    private IEnumerable<string> Logged() => _log.Entries.Select(e => e.Text);

    private StoreEntry? Get(string key) => _keys.TryGetValue(key, out var entry) ? entry : null;

    private List<string> RoleMessages() => [.. Logged().Where(m => m.StartsWith("Pacemaker reports", StringComparison.Ordinal))];

    private void SetCib(Cib cib) => _pacemaker.ReadAsync(Token).ReturnsForAnyArgs(_ => Task.FromResult(cib));

    private void SetStartPlanned(bool isPlanned) => _pacemaker.IsStartPlannedAsync(default!, default!, Token).ReturnsForAnyArgs(isPlanned);

    private int PacemakerCalls(string method) => _pacemaker.ReceivedCalls().Count(call => call.GetMethodInfo().Name == method);

    private void SetServer(NodeState state, int postmasterPid) => _server.ProbeAsync(Token)
        .ReturnsForAnyArgs(new PostgresStatus { State = state, Role = NodeRole.Standby, PostmasterPid = postmasterPid });

    private void HasLockFile() => _pacemaker.HasLockFile(default!).ReturnsForAnyArgs(_ => !_done.Contains("rm"));

    /// <summary>The WAL of pg01 ends at <paramref name="own"/>. The new primary left that timeline at <paramref name="fork"/>.</summary>
    private void Inspected(string own, string fork) =>
        _server.StandbySource.InspectAsync(default!, Token).ReturnsForAnyArgs(_ => Task.FromResult(new RejoinSituation(
            new RejoinNode
            {
                SystemIdentifier = "1",
                CanBeRewound = true,
                CleanShutdown = true,
                Role = NodeRole.Standby,
                History = new TimelineHistory(1, []),
                WalEnd = Lsn.Parse(own),
                Checkpoint = Lsn.Parse("0/3000028")
            },
            new RejoinUpstream("pg02", "1", new TimelineHistory(2, [new TimelineSwitch(1, Lsn.Parse(fork))]), Lsn.Parse("0/4000000")))));

    /// <summary>Every round reads the CIB once, so a further read shows that the rounds have ended.</summary>
    private Task RunRoundsAsync(int rounds)
    {
        var before = PacemakerCalls(nameof(IPacemaker.ReadAsync));
        return RunUntilAsync(() => PacemakerCalls(nameof(IPacemaker.ReadAsync)) > before + rounds);
    }

    private async Task RunUntilAsync(Func<bool> condition)
    {
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(Token);
        var run = _agent.RunAsync(stop.Token);
        stop.CancelAfter(TimeSpan.FromSeconds(30));
        while (!condition() && !stop.IsCancellationRequested)
        {
            await Task.Delay(2, CancellationToken.None);
        }

        var held = condition();
        await stop.CancelAsync();
        await run;
        Assert.True(held, "it did not come to that: " + string.Join("; ", Logged().TakeLast(5)));
    }

    private Task Did(string what)
    {
        _done.Enqueue(what);
        return Task.CompletedTask;
    }

    private StoreEntry Put(string key, string value)
    {
        lock (_writing)
        {
            var before = Get(key);
            _revision++;
            return _keys[key] = new StoreEntry(key, value, before?.CreateRevision ?? _revision, _revision, (before?.Version ?? 0) + 1);
        }
    }

    private bool Remove(string key)
    {
        return _keys.TryRemove(key, out _);
    }

    private StoreCommit Commit(IReadOnlyList<StoreCondition> conditions, IReadOnlyList<StoreOperation> operations)
    {
        lock (_writing)
        {
            var holds = conditions.All(c => c switch
            {
                StoreCondition.Absent => !_keys.ContainsKey(c.Key),
                StoreCondition.ModRevisionIs mod => Get(c.Key)?.ModRevision == mod.ModRevision,
                StoreCondition.CreateRevisionIs create => Get(c.Key)?.CreateRevision == create.CreateRevision,
                _ => false,
            });
            if (holds)
            {
                foreach (var put in operations.OfType<StoreOperation.Put>())
                {
                    Put(put.Key, put.Value);
                }
            }

            return new StoreCommit(holds, _revision);
        }
    }
}
