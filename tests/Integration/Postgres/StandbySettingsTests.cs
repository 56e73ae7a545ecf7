using System.Globalization;
using PgCluster.Adapters.Postgres;
using PgCluster.Engine.Cluster;
using PgCluster.Engine.Configuration;
using PgCluster.Engine.Ports;
using PgCluster.Engine.Replication;

namespace PgCluster.Tests.Integration.Postgres;

/// <summary>Standbys must work despite settings that an administrator chose for other purposes.</summary>
public sealed class StandbySettingsTests : IAsyncDisposable
{
    private readonly StreamingLab _lab = new();

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public ValueTask DisposeAsync() => _lab.DisposeAsync();

    [Fact]
    public async Task Leftover_recovery_targets_do_not_promote_a_standby()
    {
        await _lab.StartAsync("", "pg01", "pg02");
        await _lab.QueryAsync("pg01", "CREATE TABLE t AS SELECT generate_series(1, 100) AS id");
        await _lab.QueryAsync("pg01", "ALTER SYSTEM SET recovery_target_time = '2024-01-01 00:00:00+00'");
        await _lab.QueryAsync("pg01", "ALTER SYSTEM SET recovery_target_action = 'promote'");
        await File.AppendAllTextAsync(
            Path.Combine(_lab.Options("pg02").DataDirectory, "postgresql.conf"), "recovery_target_xid = '3'\n", Token);

        // A standby that is only started again; then a copy of a primary with such settings; then that primary itself.
        await _lab["pg02"].Process.StopAsync(ShutdownMode.Fast, Token);
        await _lab["pg02"].Process.StartAsync(Token);
        await StaysAsync("pg02", "pg01");
        Assert.Empty((await SettingsAsync("pg02")).RecoveryTargets);
        Assert.Matches(
            "^recovery_target_time = '2024-01-01 00:00:00\\+00' in .*postgresql.auto.conf:\\d+$",
            Assert.Single((await SettingsAsync("pg01")).RecoveryTargets));
        await _lab["pg02"].Process.StopAsync(ShutdownMode.Fast, Token);
        await _lab["pg02"].StandbySource.CloneAsync(_lab.Address("pg01"), false, null, Token);
        await StaysAsync("pg02", "pg01");
        var shutdown = await _lab["pg01"].Process.StopAsync(ShutdownMode.Fast, Token);
        await _lab["pg02"].Replication.WaitForReplayAsync(shutdown.CheckpointLsn, Token);
        await _lab["pg02"].Replication.PromoteAsync(Token);
        await _lab["pg01"].Replication.FollowAsync(_lab.Address("pg02"), Token);
        await StaysAsync("pg01", "pg02");
    }

    [Fact]
    public async Task A_standby_gets_the_limits_that_its_primary_has()
    {
        await _lab.StartAsync("max_connections = 110", "pg01", "pg02");
        await _lab.QueryAsync("pg02", "ALTER SYSTEM SET max_connections = 90");
        await _lab.QueryAsync("pg02", "ALTER SYSTEM SET max_locks_per_transaction = 80");
        await _lab["pg02"].Process.StopAsync(ShutdownMode.Fast, Token);

        await _lab["pg02"].Process.StartAsync(Token);

        await _lab.StreamsAsync("pg02");
        Assert.Equal("110 80", await _lab.QueryAsync(
            "pg02", "SELECT current_setting('max_connections') || ' ' || current_setting('max_locks_per_transaction')"));

        // The primary gets more, as it does when it is started again after a crash: the standby stops replaying, and is mended by a
        // restart.
        await _lab.QueryAsync("pg01", "ALTER SYSTEM SET max_connections = 130");
        await _lab["pg01"].Process.StopAsync(ShutdownMode.Fast, Token);
        await _lab["pg01"].Process.StartAsync(Token);
        var paused = await _lab.ProbeUntilAsync("pg02", s => s is { State: NodeState.Running, ReplayPaused: true });
        Assert.Equal(
            new StandbyShortage("max_connections", 110, 130),
            Assert.Single(StandbyLimits.Compare(paused.HotStandbyLimits, (await _lab["pg01"].ProbeAsync(Token)).HotStandbyLimits)));
        await _lab["pg02"].Process.StopAsync(ShutdownMode.Fast, Token);
        await _lab["pg02"].Process.StartAsync(Token);
        await _lab.QueryAsync("pg01", "CREATE TABLE t AS SELECT generate_series(1, 100) AS id");
        await _lab.CatchesUpAsync("pg02", "pg01", StreamingLab.Content);
    }

    [Fact]
    [Trait("Run", "all")]
    public async Task A_reinitialized_standby_gets_the_limits_of_its_primary()
    {
        await _lab.StartAsync("", "pg01", "pg02");
        await _lab["pg02"].Process.StopAsync(ShutdownMode.Fast, Token);
        await _lab.QueryAsync("pg01", "ALTER SYSTEM SET max_connections = 130");
        await _lab["pg01"].Process.StopAsync(ShutdownMode.Fast, Token);
        await _lab["pg01"].Process.StartAsync(Token);

        await _lab["pg02"].StandbySource.CloneAsync(_lab.Address("pg01"), false, null, Token);

        await _lab.StreamsAsync("pg02");
        Assert.Equal("130", await _lab.QueryAsync("pg02", "SHOW max_connections"));
    }

    [Fact]
    public async Task A_collation_mismatch_and_disabled_full_page_writes_are_reported()
    {
        await _lab.StartAsync("full_page_writes = off", "pg01");
        Assert.False((await SettingsAsync("pg01")).FullPageWrites);
        Assert.SkipWhen(
            PostgresBinaries.ReadMajor(_lab.Options("pg01").DataDirectory) < 15,
            "not applicable: PostgreSQL 14 does not record a database's collation");
        await _lab.QueryAsync("pg01", "CREATE DATABASE here TEMPLATE template0 ENCODING UTF8 LOCALE_PROVIDER icu ICU_LOCALE 'de'");
        await _lab.QueryAsync(
            "pg01",
            "CREATE DATABASE elsewhere TEMPLATE template0 ENCODING UTF8 LOCALE_PROVIDER icu ICU_LOCALE 'de' COLLATION_VERSION '1.0'");

        // A new postmaster is asked at once.
        await _lab["pg01"].Process.StopAsync(ShutdownMode.Fast, Token);
        await _lab["pg01"].Process.StartAsync(Token);

        Assert.Equal(["elsewhere"], (await _lab["pg01"].ProbeAsync(Token)).OtherCollations);
    }

    [Fact]
    public async Task The_lines_of_pg_hba_conf_are_read_in_their_order_however_their_addresses_are_written()
    {
        await _lab.StartAsync("", "pg01");
        var file = Path.Combine(_lab.Options("pg01").DataDirectory, "pg_hba.conf");
        await File.WriteAllTextAsync(file, """
            local all all trust
            hostnossl shop,"two words" app,+staff 10.1.2.3/20 reject
            host all all 10.9.0.0 255.255.0.0 md5
            host all all fd00::5/64 md5
            host all all 0.0.0.0/0 md5
            host all all ::1/128 md5
            host all all 10.0.0.1/32 no-such-method
            host replication all samenet md5
            """, Token);

        Assert.Equal(
            [
                "local all all trust", "hostnossl shop,\"two words\" app,+staff 10.1.0.0/20 reject", "host all all 10.9.0.0/16 md5",
                "host all all fd00::/64 md5", "host all all 0.0.0.0/0 md5", "host all all ::1/128 md5", "host replication all samenet md5",
            ],
            (await SettingsAsync("pg01")).Access!.Select(rule => rule.Text));
    }

    /// <summary>It replays what its primary commits, and is its standby still.</summary>
    private async Task StaysAsync(string standby, string primary)
    {
        await _lab.QueryAsync(primary, string.Create(CultureInfo.InvariantCulture, $"INSERT INTO t VALUES ({Random.Shared.Next()})"));
        await _lab.CatchesUpAsync(standby, primary, StreamingLab.Content);
        Assert.Equal("True", await _lab.QueryAsync(standby, "SELECT pg_is_in_recovery()"));
    }

    private async Task<ObservedSettings> SettingsAsync(string name)
    {
        var options = _lab.Options(name);
        var node = new NodeConfig
        {
            Name = name,
            Host = options.Host,
            Port = options.Port,
            Agent = new HostPort(options.Host, 1),
            Http = new HostPort(options.Host, 2)
        };
        await using var probe = new ServerProbe(new ClusterConfig { Name = "c", Nodes = [node] }, TimeProvider.System);
        return await probe.ReadSettingsAsync(node, TimeSpan.FromSeconds(5), Token);
    }
}
