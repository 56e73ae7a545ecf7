using PgCluster.Adapters.Postgres;
using PgCluster.Adapters.Process;
using PgCluster.Tests.Integration.Fixtures;
using PgCluster.Tests.Integration.Labs;

namespace PgCluster.Tests.Integration.Archive;

/// <summary>The user's commands and configuration files are not on the failover path, and the archive stays complete.</summary>
[Trait("Run", "all")]
public sealed class ArchiveTests(ArchiveLab lab) : IClassFixture<ArchiveLab>
{
    private static CancellationToken Token => ClusterLab.Token;

    [Fact]
    [Trait("Run", "soak")]
    public async Task An_automatic_failover_leaves_no_gap_although_the_old_primary_does_not_return()
    {
        var primary = await lab.ReadyAsync();
        lab.Archive.Fail();
        var oldest = await lab.AskAsync(primary, TestArchive.SwitchSql);
        await lab.AskAsync(primary, TestArchive.SwitchSql);

        // Without the agents' slots, the restartpoints would remove the segments from the standbys.
        await lab.AskAsync(primary, TestArchive.SwitchSql);
        await lab.AskAsync(primary, "CHECKPOINT");
        await Task.Delay(TimeSpan.FromSeconds(13), Token);
        await lab.AskAsync(primary, "CHECKPOINT");
        foreach (var node in lab.Names)
        {
            await lab.AskAsync(node, "CHECKPOINT");
        }

        try
        {
            var next = await lab.LoseAsync(primary);
            lab.Archive.Release();
            await lab.UntilCompleteAsync(next);
            Assert.Contains(oldest, lab.Archive.Files);
        }
        finally
        {
            await lab.StartAgainAsync("agent-" + primary);
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true, Traits = ["Run", "soak"])]
    public async Task A_planned_failover_and_a_restart_do_not_wait_for_the_archiver(bool hangs)
    {
        var primary = await lab.ReadyAsync();
        if (hangs)
        {
            lab.Archive.Hang();
        }
        else
        {
            lab.Archive.Fail();
        }

        await lab.AskAsync(primary, TestArchive.SwitchSql);
        if (!hangs)
        {
            await Poll.UntilAsync("Test-PgCluster fails", async () =>
                (await lab.Cluster.CheckAsync(Token)).Any(check => check is { Name: "Archiver", Status: CheckStatus.Failed }));
        }

        await using var meter = await lab.StartWritersAsync(2);
        var next = (await lab.FailOverAsync(new FailoverRequest { Actor = "it@here" })).NewPrimary!;
        await lab.WaitUntilSoundAsync();
        await lab.RestartAsync(new RestartRequest { Nodes = [next], Actor = "it@here" });
        var gap = await meter.StopAsync(CancellationToken.None);

        Assert.Equal((0L, 0L), (gap.LostCommits, gap.ClientErrors));
        Assert.DoesNotContain(
            "immediate shutdown", await File.ReadAllTextAsync(lab.Config.Node(next).LogFile, Token), StringComparison.Ordinal);
        lab.Archive.Release();
        await lab.UntilCompleteAsync(next);
    }

    [Theory]
    [InlineData("slow", Traits = ["Run", "soak"])]
    [InlineData("fails")]
    [InlineData("hangs", Traits = ["Run", "soak"])]
    public async Task A_restore_has_every_commit_after_failovers_with_a_faulty_archive_command(string fault)
    {
        var primary = await lab.ReadyAsync();
        var (table, backup) = ("archived_" + fault, Path.Combine(lab.Info.Path, primary, "backup-" + fault));
        await lab.RunAsync(
            "pg_basebackup", "-h", "127.0.0.1", "-p", $"{lab.PortOf(primary)}", "-U", "replicator", "-D", backup, "-c", "fast", "-N");
        Action beginFault = fault switch
        {
            "slow" => lab.Archive.Slow,
            "fails" => lab.Archive.Fail,
            _ => lab.Archive.Hang,
        };
        beginFault();

        // Each of three successive primaries commits 200 rows.

        await WriteAsync(primary);
        var planned = await lab.FailOverAsync(new FailoverRequest { Actor = "it@here" });
        Assert.Equal(OperationOutcome.Succeeded, planned.Outcome);
        var lost = (await lab.SettledNodesAsync())[0];
        await WriteAsync(lost);
        try
        {
            var last = await lab.LoseAsync(lost);
            await WriteAsync(last);
            lab.Archive.Release();
            await lab.UntilCompleteAsync(last);

            Assert.Equal("600", await lab.AskRestoredAsync(backup, $"SELECT count(*) FROM {table}"));
        }
        finally
        {
            await lab.StartAgainAsync("agent-" + lost);
        }

        // One complete segment, and one that the failover interrupts.
        async Task WriteAsync(string node)
        {
            await lab.InsertAsync(node, table, 100);
            await lab.AskAsync(node, TestArchive.SwitchSql);
            await lab.InsertAsync(node, table, 100);
        }
    }

    [Theory]
    [Trait("Run", "soak")]
    [InlineData("sleep 0.3; exit 1")]
    [InlineData("sleep 5; exit 1")]
    [InlineData("exit 1")]
    [InlineData("sleep 600")]
    public async Task Failovers_do_not_wait_for_restore_command_and_put_it_back(string command)
    {
        var primary = await lab.ReadyAsync();
        await lab.SetEverywhereAsync("restore_command", command);
        try
        {
            await lab.LoseAsync(primary);
        }
        finally
        {
            await lab.StartAgainAsync("agent-" + primary);
        }

        await lab.WaitUntilLedAndSoundAsync();
        await UntilInForceAsync();
        var target = lab.Names.Except([await lab.PrimaryAsync()]).First();
        var postmaster = lab.Postmaster(target);
        var report = await lab.FailOverAsync(new FailoverRequest { Target = target, Actor = "it@here" });
        Assert.Equal(OperationOutcome.Succeeded, report.Outcome);
        Assert.Equal(postmaster, lab.Postmaster(target));
        await UntilInForceAsync();
        await lab.SetEverywhereAsync("restore_command", "");

        async Task UntilInForceAsync()
        {
            foreach (var node in lab.Names)
            {
                await Poll.UntilAsync(
                    $"{node} has the user's command", async () => await lab.AskAsync(node, "SHOW restore_command") == command);
            }
        }
    }

    [Fact]
    public async Task A_typo_in_every_configuration_file_does_not_stop_an_automatic_failover()
    {
        var primary = await lab.ReadyAsync();
        var files = lab.Names.Select(node => Path.Combine(lab.DataOf(node), "postgresql.conf"))
            .ToDictionary(file => file, File.ReadAllText);
        try
        {
            foreach (var file in files.Keys)
            {
                await File.AppendAllTextAsync(file, "work_memm = '8MB'\n", Token);
            }

            var next = await lab.LoseAsync(primary);
            await Poll.UntilAsync("the other standby streams from the new primary", async () =>
                await lab.AskAsync(next, "SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming'") == "1");
            Assert.Contains(
                "work_memm", (await lab.Cluster.GetNodesAsync(Token)).Single(n => n.Name == next).Evidence, StringComparison.Ordinal);
        }
        finally
        {
            foreach (var (file, text) in files)
            {
                await File.WriteAllTextAsync(file, text, CancellationToken.None);
            }

            await lab.StartAgainAsync("agent-" + primary);
        }
    }

    [Fact]
    public async Task After_a_power_cut_a_former_primary_rejoins_and_keeps_the_WAL_that_it_discards()
    {
        var primary = await lab.ReadyAsync();

        // With its WAL senders frozen, the primary writes a row that no standby receives.
        var senders = await lab.AskAsync(primary, "SELECT string_agg(pid::text, ' ') FROM pg_stat_replication");
        foreach (var pid in senders.Split(' '))
        {
            ProcessIdentity.Find(int.Parse(pid, System.Globalization.CultureInfo.InvariantCulture))!.Value.Signal(UnixSignal.Stop);
        }

        await lab.AskAsync(
            primary, "SET synchronous_commit = local; CREATE TABLE never_replicated AS SELECT 'only the former primary has this'");
        await lab.LoseAsync(primary);

        // A power cut can leave postmaster.pid empty.
        await File.WriteAllTextAsync(Path.Combine(lab.DataOf(primary), PostmasterFile.FileName), "", Token);
        await lab.StartAgainAsync("agent-" + primary);
        await lab.WaitUntilLedAndSoundAsync();

        var kept = Directory.GetDirectories(Path.Combine(lab.Info.Path, primary), "data.discarded-wal-*").SelectMany(Directory.GetFiles);
        Assert.Contains(kept, file => File.ReadAllBytes(file).AsSpan().IndexOf("only the former primary has this"u8) >= 0);
    }
}
