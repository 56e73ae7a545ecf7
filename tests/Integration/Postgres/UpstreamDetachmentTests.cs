using System.Diagnostics;
using System.Globalization;
using Npgsql;
using PgCluster.Adapters.Postgres;

namespace PgCluster.Tests.Integration.Postgres;

public sealed class UpstreamDetachmentTests : IAsyncDisposable
{
    private readonly StreamingLab _lab = new();

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public ValueTask DisposeAsync() => _lab.DisposeAsync();

    [Theory]
    [Trait("Run", "all")]
    [InlineData("200ms")]
    [InlineData("5s")]
    public async Task A_detached_standby_is_promoted_or_streams_again_without_delay(string retryInterval)
    {
        await _lab.StartAsync($"wal_retrieve_retry_interval = {retryInterval}", "pg01", "pg02");
        await _lab.QueryAsync("pg01", "CREATE TABLE t (id int)");
        var times = new List<(double Seal, double Follow)>();
        for (var i = 0; i < 10; i++)
        {
            await _lab.QueryAsync("pg01", $"INSERT INTO t VALUES ({i})");
            var flushed = Lsn.Parse((await _lab.QueryAsync("pg01", "SELECT pg_current_wal_flush_lsn()::text"))!);
            await _lab.ProbeUntilAsync("pg02", s => s.Lsn >= flushed);

            var began = Stopwatch.GetTimestamp();
            var standby = await _lab["pg02"].Replication.DetachFromUpstreamAsync(Token);
            var seal = Stopwatch.GetElapsedTime(began).TotalMilliseconds;
            Assert.Equal(1, standby.Timeline);
            Assert.True(standby.ReceivedLsn >= flushed, $"{standby} is before {flushed}");
            Assert.Equal("0", await _lab.QueryAsync("pg02", "SELECT count(*) FROM pg_stat_activity WHERE backend_type = 'walreceiver'"));
            Assert.Equal(standby.ReceivedLsn, (await _lab["pg02"].Replication.DetachFromUpstreamAsync(Token)).ReceivedLsn);

            began = Stopwatch.GetTimestamp();
            await _lab["pg02"].Replication.FollowAsync(_lab.Address("pg01"), Token);
            await _lab.StreamsAsync("pg02");
            times.Add((seal, Stopwatch.GetElapsedTime(began).TotalMilliseconds));
        }

        var last = await _lab["pg02"].Replication.DetachFromUpstreamAsync(Token);
        var promoting = Stopwatch.GetTimestamp();
        Assert.Equal(2, await _lab["pg02"].Replication.PromoteAsync(Token));
        var promoted = Stopwatch.GetElapsedTime(promoting).TotalMilliseconds;
        Assert.Equal(
            last.ReceivedLsn, (await _lab["pg02"].StandbySource.InspectAsync(_lab.Address("pg01"), Token)).Node.History.BeginOf(2));
        StreamingLab.Write(string.Create(
            CultureInfo.InvariantCulture,
            $"retry {retryInterval}: seal {Median(times.Select(t => t.Seal)):0.0} ms (max {times.Max(t => t.Seal):0.0}), "
                + $"follow until streaming {Median(times.Select(t => t.Follow)):0} ms (max {times.Max(t => t.Follow):0}), "
                + $"promote {promoted:0} ms"));

        // One of them alone may meet a busy machine.
        Assert.True(Median(times.Select(t => t.Seal)) < 1000, "sealing waits for an interval");
        Assert.True(Median(times.Select(t => t.Follow)) < 2500, "following again waits for an interval");
        Assert.True(promoted < 2500, "the promotion waits for an interval");
    }

    [Fact]
    public async Task A_detached_standby_has_every_acknowledged_commit_and_acknowledges_no_more()
    {
        await _lab.StartAsync("", "pg01", "pg02");
        await _lab["pg01"].Settings.SetSynchronousStandbysAsync("FIRST 1 (pg02)", Token);
        await _lab.QueryAsync("pg01", "CREATE TABLE t (writer int, id int)");
        for (var round = 0; round < 5; round++)
        {
            using var stop = CancellationTokenSource.CreateLinkedTokenSource(Token);
            var acknowledged = new int[4];
            var writers = Enumerable.Range(0, acknowledged.Length).Select(writer => WriteAsync(writer, acknowledged, stop.Token)).ToList();
            await Fixtures.Poll.UntilAsync("every writer writes", () => acknowledged.All(count => count > 20));

            var standby = await _lab["pg02"].Replication.DetachFromUpstreamAsync(Token);
            var after = acknowledged.ToArray();
            await Fixtures.Poll.UntilAsync("every writer waits for the standby", async () =>
                await _lab.QueryAsync("pg01", "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep'") == "4");

            // An acknowledgement on its way to a writer may be counted late, one for each at most; and everything counted is in what was
            // received.
            for (var writer = 0; writer < after.Length; writer++)
            {
                Assert.True(
                    acknowledged[writer] <= after[writer] + 1, $"writer {writer} went on from {after[writer]} to {acknowledged[writer]}");
                await Fixtures.Poll.UntilAsync(
                    $"the commits of writer {writer} are replayed",
                    async () => acknowledged[writer] <= int.Parse(
                        (await _lab.QueryAsync("pg02", $"SELECT count(*) FROM t WHERE writer = {writer}"))!, CultureInfo.InvariantCulture));
            }

            Assert.Equal(standby.ReceivedLsn, (await _lab["pg02"].Replication.DetachFromUpstreamAsync(Token)).ReceivedLsn);
            await stop.CancelAsync();
            await _lab["pg02"].Replication.FollowAsync(_lab.Address("pg01"), Token);
            await _lab.StreamsAsync("pg02");
            await Task.WhenAll(writers);
            await _lab.QueryAsync("pg01", "TRUNCATE t");
        }
    }

    [Theory]
    [InlineData("paused")]
    [InlineData("delayed", Traits = ["Run", "all"])]
    [InlineData("busy", Traits = ["Run", "all"])]
    public async Task A_lagging_standby_can_be_detached(string how)
    {
        await _lab.StartAsync(how == "delayed" ? "recovery_min_apply_delay = 10min" : "", "pg01", "pg02");
        await _lab.QueryAsync("pg01", "CREATE TABLE t AS SELECT 0 AS id");
        if (how == "paused")
        {
            await _lab.QueryAsync("pg02", "SELECT pg_wal_replay_pause()");
        }

        await _lab.QueryAsync("pg01", $"INSERT INTO t SELECT g FROM generate_series(1, {(how == "busy" ? 400_000 : 100)}) g");
        var flushed = Lsn.Parse((await _lab.QueryAsync("pg01", "SELECT pg_current_wal_flush_lsn()::text"))!);
        if (how != "busy")
        {
            await _lab.ProbeUntilAsync("pg02", s => s.Lsn >= flushed);
        }

        var began = Stopwatch.GetTimestamp();
        var standby = await _lab["pg02"].Replication.DetachFromUpstreamAsync(Token);
        StreamingLab.Write(
            string.Create(CultureInfo.InvariantCulture, $"{how}: {Stopwatch.GetElapsedTime(began).TotalMilliseconds:0} ms, {standby}"));
        await _lab.QueryAsync("pg01", "INSERT INTO t VALUES (-1)");
        if (how != "busy")
        {
            Assert.True(standby.ReceivedLsn >= flushed && standby.ReplayedLsn < flushed, $"{standby}, primary {flushed}");
        }

        Assert.Equal(standby.ReceivedLsn, (await _lab["pg02"].Replication.DetachFromUpstreamAsync(Token)).ReceivedLsn);
        Assert.Equal("0", await _lab.QueryAsync("pg02", "SELECT count(*) FROM pg_stat_activity WHERE backend_type = 'walreceiver'"));
    }

    /// <summary>Acknowledged WAL counts in an election before it is replayed.</summary>
    [Fact]
    [Trait("Run", "all")]
    public async Task A_restarted_standby_reports_the_WAL_that_it_received_earlier()
    {
        await _lab.StartAsync("recovery_min_apply_delay = 10min", "pg01", "pg02");
        await _lab.QueryAsync("pg01", "CREATE TABLE t AS SELECT generate_series(1, 100000) AS id");
        var flushed = Lsn.Parse((await _lab.QueryAsync("pg01", "SELECT pg_current_wal_flush_lsn()::text"))!);
        await _lab.ProbeUntilAsync("pg02", s => s.Lsn >= flushed);
        await _lab["pg01"].Process.KillAsync(Token);
        await _lab["pg02"].Process.KillAsync(Token);
        await _lab["pg02"].Process.StartAsync(Token);

        var status = await _lab["pg02"].ProbeAsync(Token);
        Assert.Equal("", await _lab.QueryAsync("pg02", "SELECT pg_last_wal_receive_lsn()::text"));
        Assert.True(
            status.State == NodeState.NotStreaming && status.Lsn >= flushed && status.ReplayLsn < flushed, $"{status}, primary {flushed}");
        var standby = await _lab["pg02"].Replication.DetachFromUpstreamAsync(Token);
        Assert.Equal((status.Lsn, true), (standby.ReceivedLsn, standby.ReplayedLsn < flushed));
        Assert.Equal(status.Lsn, (await _lab["pg02"].ProbeAsync(Token)).Lsn);

        // A promotion replays all of it.
        Assert.Equal(2, await _lab["pg02"].Replication.PromoteAsync(Token));
        Assert.Equal("100000", await _lab.QueryAsync("pg02", "SELECT count(*) FROM t"));
        Assert.Equal(
            standby.ReceivedLsn, (await _lab["pg02"].StandbySource.InspectAsync(_lab.Address("pg02"), Token)).Node.History.BeginOf(2));
    }

    [Theory]
    [Trait("Run", "all")]
    [InlineData("LOCK TABLE t IN ACCESS SHARE MODE", "DROP TABLE t")]
    [InlineData("SELECT count(*) FROM t", "DELETE FROM t; VACUUM t")]
    public async Task A_promotion_does_not_wait_for_read_only_sessions(string read, string write)
    {
        await _lab.StartAsync("max_standby_streaming_delay = -1\nhot_standby_feedback = off", "pg01", "pg02");
        await _lab.QueryAsync("pg01", "CREATE TABLE other AS SELECT 1 AS id");
        await _lab.QueryAsync("pg01", "CREATE TABLE t AS SELECT 1 AS id");
        await _lab.CatchesUpAsync("pg02", "pg01", "SELECT count(*) FROM t");
        await using var reader = await _lab.ConnectAsync("pg02");
        await using var other = await _lab.ConnectAsync("pg02");
        foreach (var (connection, sql) in new[]
        {
            (reader, $"BEGIN ISOLATION LEVEL REPEATABLE READ; {read}"), (other, "BEGIN; LOCK TABLE other IN ACCESS SHARE MODE")
        })
        {
            await using var begin = new NpgsqlCommand(sql, connection);
            await begin.ExecuteNonQueryAsync(Token);
        }

        foreach (var statement in write.Split("; "))
        {
            await _lab.QueryAsync("pg01", statement);
        }

        await Fixtures.Poll.UntilAsync("replay waits for the reader", async () => await _lab.QueryAsync(
            "pg02",
            "SELECT count(*) FROM pg_stat_activity WHERE backend_type = 'startup' AND (wait_event_type = 'Lock' OR wait_event LIKE "
                + "'RecoveryConflict%')")
            == "1");
        await _lab["pg02"].Replication.DetachFromUpstreamAsync(Token);

        Assert.Equal(2, await _lab["pg02"].Replication.PromoteAsync(Token).WaitAsync(TimeSpan.FromSeconds(30), Token));
        await using var again = new NpgsqlCommand("SELECT count(*) FROM other", other);
        Assert.Equal(1L, await again.ExecuteScalarAsync(Token));
    }

    [Fact]
    [Trait("Run", "all")]
    public async Task A_promotion_does_not_wait_for_a_reader_that_holds_a_buffer_pin()
    {
        await _lab.StartAsync("max_standby_streaming_delay = -1\nautovacuum = off", "pg01", "pg02");
        await _lab.QueryAsync("pg01", "CREATE TABLE t AS SELECT generate_series(1, 3) AS id");
        await _lab.QueryAsync("pg01", "BEGIN; INSERT INTO t VALUES (4); ROLLBACK; CREATE TABLE flushed AS SELECT 1");
        await _lab.CatchesUpAsync("pg02", "pg01", "SELECT count(*) FROM pg_class WHERE relname = 'flushed'");
        await using var reader = await _lab.ConnectAsync("pg02");
        await using var fetch = new NpgsqlCommand("BEGIN; DECLARE c CURSOR FOR SELECT * FROM t; FETCH c", reader);
        await fetch.ExecuteNonQueryAsync(Token);

        await _lab.QueryAsync("pg01", "VACUUM t");
        await _lab.QueryAsync("pg01", "DROP TABLE flushed");
        await Fixtures.Poll.UntilAsync("replay waits for the pin", async () => await _lab.QueryAsync(
            "pg02", "SELECT count(*) FROM pg_stat_activity WHERE backend_type = 'startup' AND wait_event_type LIKE 'Buffer%'") == "1");
        await _lab["pg02"].Replication.DetachFromUpstreamAsync(Token);

        Assert.Equal(2, await _lab["pg02"].Replication.PromoteAsync(Token).WaitAsync(Fixtures.Poll.Budget, Token));
    }

    /// <summary>Detaching depends on names that could change between versions.</summary>
    [Theory]
    [Trait("Run", "all")]
    [InlineData(17)]
    [InlineData(18)]
    public async Task Other_versions_can_be_detached_promoted_and_probed(int major)
    {
        await using var lab = new StreamingLab(await Fixtures.PostgresVersion.GetAsync(major));
        await lab.StartAsync("", "pg01", "pg02");
        await lab.QueryAsync("pg01", "CREATE TABLE t AS SELECT generate_series(1, 100) AS id");
        await lab.CatchesUpAsync("pg02", "pg01", StreamingLab.Content);
        foreach (var name in new[] { "pg01", "pg02" })
        {
            await lab[name].Slots.EnsureSlotsAsync(["pg03"], Token);
        }

        await lab["pg02"].Slots.AdvanceSlotsAsync((await lab["pg01"].ProbeAsync(Token)).Slots, Token);
        for (var i = 0; i < 3; i++)
        {
            var standby = await lab["pg02"].Replication.DetachFromUpstreamAsync(Token);
            Assert.Equal(1, standby.Timeline);
            await lab.QueryAsync("pg01", $"INSERT INTO t VALUES ({i})");
            Assert.Equal(standby.ReceivedLsn, (await lab["pg02"].Replication.DetachFromUpstreamAsync(Token)).ReceivedLsn);
            await lab["pg02"].Replication.FollowAsync(lab.Address("pg01"), Token);
            await lab.CatchesUpAsync("pg02", "pg01", StreamingLab.Content);
        }

        await lab["pg02"].Replication.DetachFromUpstreamAsync(Token);
        Assert.Equal(2, await lab["pg02"].Replication.PromoteAsync(Token));
        await lab["pg01"].Process.KillAsync(Token);
    }

    [Fact]
    [Trait("Run", "all")]
    public async Task A_standby_without_its_primary_is_detached_and_its_connection_options_are_restored()
    {
        await _lab.StartAsync("", "pg01", "pg02");
        var autoConf = Path.Combine(_lab.Options("pg02").DataDirectory, PostgresAutoConfName);
        await _lab.QueryAsync(
            "pg02", "ALTER SYSTEM SET primary_conninfo = 'host=127.0.0.1 port=1 user=postgres sslmode=prefer keepalives_idle=7'");
        await _lab["pg02"].Replication.FollowAsync(_lab.Address("pg01"), Token);
        await _lab.StreamsAsync("pg02");
        await _lab["pg01"].Process.KillAsync(Token);
        var standby = await _lab["pg02"].Replication.DetachFromUpstreamAsync(Token);
        Assert.Contains("primary_conninfo = ''", await File.ReadAllTextAsync(autoConf, Token), StringComparison.Ordinal);

        await _lab["pg01"].Process.StartAsync(Token);
        await _lab.QueryAsync("pg01", "CREATE TABLE t AS SELECT 1 AS id");
        Assert.Equal(standby.ReceivedLsn, (await _lab["pg02"].Replication.DetachFromUpstreamAsync(Token)).ReceivedLsn);
        await _lab["pg02"].Replication.FollowAsync(_lab.Address("pg01"), Token);
        await _lab.CatchesUpAsync("pg02", "pg01", "SELECT count(*) FROM t");
        Assert.Matches("keepalives_idle=7.* tcp_user_timeout=30000", await _lab.QueryAsync("pg02", "SHOW primary_conninfo"));
        Assert.False(File.Exists(Path.Combine(_lab.Options("pg02").DataDirectory, UpstreamConfig.DetachedConnectionFile)));
    }

    [Fact]
    [Trait("Run", "all")]
    public async Task A_standby_without_its_primary_is_on_the_timeline_that_it_received_last()
    {
        await _lab.StartAsync("", "pg01", "pg02", "pg03");
        await _lab["pg02"].Replication.DetachFromUpstreamAsync(Token);
        var timeline = await _lab["pg02"].Replication.PromoteAsync(Token);
        await _lab["pg03"].Replication.FollowAsync(_lab.Address("pg02"), Token);
        await _lab.QueryAsync("pg02", "CREATE TABLE t AS SELECT 1 AS id");
        await _lab.CatchesUpAsync("pg03", "pg02", "SELECT count(*) FROM t");

        await _lab["pg02"].Process.KillAsync(Token);

        // Elections compare it, and the control file says the old one until a restart point or the background writer.
        Assert.Equal(timeline, (await _lab.ProbeUntilAsync("pg03", s => s.State == NodeState.NotStreaming)).Timeline);
        Assert.Equal(timeline, (await _lab["pg03"].Replication.DetachFromUpstreamAsync(Token)).Timeline);
    }

    [Fact]
    public async Task A_primary_cannot_be_detached_and_keeps_its_configuration()
    {
        await _lab.StartAsync("", "pg01");
        var autoConf = Path.Combine(_lab.Options("pg01").DataDirectory, PostgresAutoConfName);
        var before = await File.ReadAllTextAsync(autoConf, Token);
        var refused = await Assert.ThrowsAsync<PgClusterException>(() => _lab["pg01"].Replication.DetachFromUpstreamAsync(Token));
        Assert.Equal(Reason.PostgresUnavailable, refused.Reason);
        Assert.Equal(before, await File.ReadAllTextAsync(autoConf, Token));
        Assert.False(File.Exists(Path.Combine(_lab.Options("pg01").DataDirectory, UpstreamConfig.DetachedConnectionFile)));
    }

    [Fact]
    [Trait("Run", "all")]
    public async Task A_kill_leaves_no_process_that_could_commit()
    {
        await _lab.StartAsync("", "pg01");
        await _lab.QueryAsync("pg01", "CREATE TABLE t (writer int, id int)");
        var acknowledged = new int[8];
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(Token);
        var writers = Enumerable.Range(0, acknowledged.Length).Select(writer => WriteAsync(writer, acknowledged, stop.Token)).ToList();
        await Fixtures.Poll.UntilAsync("every writer writes", () => acknowledged.All(count => count > 20));
        var began = Stopwatch.GetTimestamp();
        await _lab["pg01"].Process.KillAsync(Token);
        StreamingLab.Write(
            string.Create(CultureInfo.InvariantCulture, $"killed after {Stopwatch.GetElapsedTime(began).TotalMilliseconds:0.0} ms"));
        Assert.Empty(DataDirectoryProcesses.FindAll(_lab.Options("pg01").DataDirectory));
        Assert.Equal(NodeState.Crashed, (await _lab["pg01"].ProbeAsync(Token)).State);
        await Task.WhenAll(writers);
        await _lab["pg01"].Process.KillAsync(Token);
        await _lab["pg01"].Process.StartAsync(Token);
    }

    [Fact]
    [Trait("Run", "all")]
    public async Task A_frozen_server_is_killed_all_the_same()
    {
        await _lab.StartAsync("", "pg01");
        foreach (var process in DataDirectoryProcesses.FindAll(_lab.Options("pg01").DataDirectory))
        {
            process.Signal(UnixSignal.Stop);
        }

        await _lab["pg01"].Process.KillAsync(Token);
        Assert.Empty(DataDirectoryProcesses.FindAll(_lab.Options("pg01").DataDirectory));
    }

    private const string PostgresAutoConfName = "postgresql.auto.conf";

    /// <summary>Commits until the server says no more or the test has seen enough; a commit is counted when it was acknowledged.</summary>
    private async Task WriteAsync(int writer, int[] acknowledged, CancellationToken enough)
    {
        try
        {
            await using var connection = await _lab.ConnectAsync("pg01");
            while (!enough.IsCancellationRequested)
            {
                await using var command = new NpgsqlCommand($"INSERT INTO t VALUES ({writer}, {acknowledged[writer]})", connection);
                await command.ExecuteNonQueryAsync(CancellationToken.None);
                Interlocked.Increment(ref acknowledged[writer]);
            }
        }
        catch (NpgsqlException)
        {
            // Its server was killed.
        }
    }

    private static double Median(IEnumerable<double> values) => values.Order().ToList() is var sorted ? sorted[sorted.Count / 2] : 0;
}
