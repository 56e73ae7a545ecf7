using PgCluster.Engine.Cluster;
using PgCluster.Engine.Store;
using PgCluster.Tests.Integration.Fixtures;

namespace PgCluster.Tests.Integration.Backups.Restores;

public sealed class RestoreTests(BackupLab lab) : IClassFixture<BackupLab>
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_dropped_table_is_inspected_on_a_side_server_and_then_restored()
    {
        await lab.WriteAsync("CREATE TABLE orders AS SELECT generate_series(1, 1000) AS id");
        var backup = await lab.BackUpAsync();
        await lab.WriteAsync("INSERT INTO orders SELECT generate_series(1001, 2000)");
        var before = await lab.NowAsync();
        await lab.WriteAsync("DROP TABLE orders");

        // The side server has the table, while the cluster itself is unchanged.
        var side = await lab.RestoreAsync(before, sideServer: true);
        Assert.Equal(backup.Label, side.Server!.Label);
        Assert.Equal("2000", await lab.AskAsync(side.Server.Port, "SELECT count(*) FROM orders"));
        Assert.Equal("4GB", await lab.AskAsync(side.Server.Port, "SHOW wal_keep_size"));
        Assert.Equal("True", await lab.WriteAsync("SELECT to_regclass('orders') IS NULL"));
        Assert.Equal(Reason.LockHeld, (await lab.PlanAsync("latest")).Plan.Refusal?.Reason);

        // A restore to the same target replaces the cluster with that side server.
        var restore = await lab.PlanAsync(before);
        var report = await restore.RunAsync(null, Token);
        Assert.Null(report.Error);
        Assert.Equal(side.Server, restore.Server);
        Assert.Matches("^pg0. is ready; pg0. is ready$", report.Steps.Single(step => step.Name == "prepare").Detail);
        await lab.WaitUntilSoundAsync();
        await lab.UntilAllAsync("SELECT count(*) FROM orders", "2000");
        await lab.UntilAllAsync("SELECT current_setting('wal_keep_size') = '4GB'", "False");
        Assert.Contains(await lab.ReadPublicTextsAsync(), log => log.Contains("Using the copy of the side", StringComparison.Ordinal));
        await lab.WriteThroughAsync("app");
        await lab.UntilNoRequestAsync();
        Assert.Equal("", await lab.FailedAsync(""));

        // The old data directory is kept until the restore is completed.
        var kept = Assert.Single(Directory.GetDirectories(Path.Combine(lab.Info.Path, restore.Details.Node), "data.before-restore-*"));
        Assert.Equal([$"{restore.Details.Node}: {kept}"], (await lab.Cluster.Backups.CompleteRestoreAsync(Token)).Removed);
        Assert.False(Directory.Exists(kept));
    }

    [Fact]
    [Trait("Run", "soak")]
    public async Task A_restore_crosses_two_failovers_and_can_be_repeated()
    {
        await lab.WriteAsync("CREATE TABLE steps (id int)");
        await lab.BackUpAsync();
        await lab.FailOverAsync();
        await lab.WriteAsync("INSERT INTO steps VALUES (1)");
        var first = await lab.NowAsync();
        await lab.EndPostmasterAsync(await lab.PrimaryAsync(), UnixSignal.Kill);
        await lab.WaitUntilLedAndSoundAsync();
        await lab.WriteAsync("INSERT INTO steps VALUES (2)");
        var second = await lab.NowAsync();
        await lab.WriteAsync("DROP TABLE steps");

        foreach (var (target, rows) in new[] { (second, "2"), (first, "1") })
        {
            await lab.RestoreAsync(target);
            await lab.WaitUntilSoundAsync();
            await lab.UntilAllAsync("SELECT count(*) FROM steps", rows);
            await lab.UntilNoRequestAsync();
        }

        await lab.FailOverAsync();
        await lab.ArchiveSegmentAsync();
        Assert.Null((await lab.TestAsync()).Error);
        Assert.Equal("", await lab.FailedAsync("Backup"));
        Assert.Contains((await lab.Cluster.Backups.ListAsync(Token)).Ranges, range => !range.IsCurrent);
        await lab.Cluster.Backups.CompleteRestoreAsync(Token);
    }

    [Fact]
    [Trait("Run", "all")]
    public async Task A_restore_point_and_a_WAL_position_are_targets_even_if_a_limit_was_raised_since_the_backup()
    {
        await lab.WriteAsync("CREATE TABLE marks (id int)");
        await lab.BackUpAsync();
        var raise = new SettingsRequest { Values = new Dictionary<string, string?> { ["max_connections"] = "230" }, Actor = "it@here" };
        await BackupLab.SucceedAsync(await lab.Cluster.PrepareAsync(raise, Token));
        await lab.WriteAsync("INSERT INTO marks VALUES (1)");
        await lab.WriteAsync("SELECT pg_create_restore_point('it''s here')");
        await lab.WriteAsync("INSERT INTO marks VALUES (2)");
        var position = await lab.WriteAsync("SELECT pg_current_wal_insert_lsn()::text");
        await lab.WriteAsync("INSERT INTO marks VALUES (3)");

        var request = new RestoreRequest { SideServer = true, Actor = "it@here" };
        foreach (var (target, rows) in new[]
        {
            (request with { RestorePoint = "it's here" }, "1"), (request with { To = position }, "2"),
            (request with { To = "latest" }, "3"),
        })
        {
            var side = await lab.Cluster.PrepareAsync(target, null, Token);
            await BackupLab.SucceedAsync(side);
            Assert.Equal(rows, await lab.AskAsync(side.Server!.Port, "SELECT count(*) FROM marks"));
            await lab.Cluster.Backups.CompleteRestoreAsync(Token);
        }
    }

    [Fact]
    [Trait("Run", "all")]
    public async Task A_target_that_cannot_be_reached_leaves_the_cluster_as_it_is()
    {
        await lab.BackUpAsync();
        var (primary, restored) = (await lab.PrimaryAsync(), await lab.Store.GetAsync(StoreKeys.Restore, Token));
        var postmaster = lab.Postmaster(primary);

        var early = await Assert.ThrowsAsync<PgClusterException>(() => lab.PlanAsync("2001-01-01 00:00 UTC"));
        Assert.Contains("can be restored from", early.Message, StringComparison.Ordinal);
        var late = await (await lab.PlanAsync("FF/0")).RunAsync(null, Token);
        Assert.Equal(OperationOutcome.RolledBack, late.Outcome);
        Assert.Contains("recovery ended before configured recovery target was reached", late.Error, StringComparison.Ordinal);

        Assert.Equal(postmaster, lab.Postmaster(primary));
        Assert.Equal(restored, await lab.Store.GetAsync(StoreKeys.Restore, Token));
        Assert.Empty(Directory.GetDirectories(Path.Combine(lab.Info.Path, primary), "*.pgcluster-restore"));
    }

    [Theory]
    [Trait("Run", "soak")]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_standby_that_was_down_during_a_restore_is_not_elected_but_can_repeat_it(bool repeats)
    {
        await lab.WriteAsync("DROP TABLE IF EXISTS absent; CREATE TABLE absent AS SELECT 1 AS id");
        await lab.BackUpAsync();
        var before = await lab.NowAsync();
        await lab.WriteAsync("DELETE FROM absent");
        var primary = await lab.PrimaryAsync();
        string[] standbys = [.. lab.Names.Where(name => name != primary)];
        foreach (var standby in standbys)
        {
            await lab.KillAsync("agent-" + standby);
        }

        // The only node with the restored data is lost. The standbys return with the old data, and neither may be elected.
        var first = await lab.RestoreAsync(before);
        await lab.KillAsync("agent-" + primary);
        await lab.EndPostmasterAsync(primary, UnixSignal.Kill);
        foreach (var standby in standbys)
        {
            await lab.StartAgainAsync("agent-" + standby);
        }

        await Poll.UntilAsync(
            "the lease has expired, and both standbys are stopped", async () => await lab.Store.GetLeaderAsync(Token) is null
            && (await lab.Cluster.GetNodesAsync(Token)).Count(node => node.State == NodeState.Stopped) == 2);
        await Task.Delay(TimeSpan.FromSeconds(10), Token);
        Assert.Equal(primary, (await lab.Store.GetLastLeaderAsync(Token))!.Node);

        if (repeats)
        {
            var request = new RestoreRequest { To = before, Timeline = first.Details.Timeline, Actor = "it@here" };
            await BackupLab.SucceedAsync(await lab.Cluster.PrepareAsync(request, null, Token));
            Assert.Contains(await lab.PrimaryAsync(), standbys);
        }

        await lab.StartAgainAsync("agent-" + primary);
        await lab.UntilAllAsync("SELECT count(*) FROM absent", "1");
        await lab.WaitUntilSoundAsync();
        await lab.UntilNoRequestAsync();
        await lab.Cluster.Backups.CompleteRestoreAsync(Token);
    }
}
