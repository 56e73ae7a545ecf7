using PgCluster.Adapters.Process;
using PgCluster.Engine.Cluster;
using PgCluster.Tests.Integration.Fixtures;
using PgCluster.Tests.Integration.Labs;
using static PgCluster.Tests.Integration.Backups.BackupLab;

namespace PgCluster.Tests.Integration.Backups;

[Trait("Run", "all")]
public sealed class RepositoryUpkeepTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_full_repository_is_reported_and_freed_by_removing_the_oldest_backup()
    {
        await using var disk = await SmallDisk.MountAsync();
        await using var lab = await StartAsync(new() { ["backup.repository"] = disk.Path, ["backup.keep_full"] = "1" }, nodes: 1);
        var first = await lab.BackUpAsync();
        var dependent = await lab.BackUpAsync(BackupType.Incremental);
        var second = await lab.BackUpAsync();
        var segment = await lab.ArchiveSegmentAsync();
        var third = await lab.BackUpAsync();
        await disk.LeaveFreeAsync(0);
        Assert.Contains(await lab.Cluster.CheckAsync(Token), check => check is { Name: "BackupSpace", Status: CheckStatus.Warning });

        var removal = await RemoveAsync(first);

        Assert.Equal([first.Label, dependent.Label], removal!.Backups);
        Assert.Equal(second.FinishedAt, Assert.Single(removal.LostRanges).To);
        Assert.Equal([second.Label, third.Label], Assert.Single((await lab.Cluster.Backups.ListAsync(Token)).Ranges).Backups);
        await RemoveAsync(second);
        Assert.Empty(await lab.Files.FindAsync(segment));
        await Assert.ThrowsAsync<PgClusterException>(() => RemoveAsync(third));
        await lab.BackUpAsync();

        Task<BackupRemoval?> RemoveAsync(ClusterBackup one) =>
            lab.Cluster.Backups.RemoveAsync(one.Label, _ => Task.FromResult(true), Token);
    }

    [Fact]
    public async Task A_repository_that_a_node_can_only_read_fails_the_check_before_any_WAL_is_refused()
    {
        await using var lab = await StartAsync([], nodes: 1);
        await lab.BackUpAsync();
        var archive = Directory.GetDirectories(Path.Combine(lab.Repository, "archive")).Single();
        await lab.RunAsync("/usr/bin/chmod", "u-w", archive);

        // A new agent examines the repository at once.
        await lab.KillAsync("agent-pg01");
        await lab.StartAgainAsync("agent-pg01");
        await Poll.UntilAsync("the check fails", async () =>
            (await lab.FailedAsync("BackupNode")).Contains($"{archive} is not writable", StringComparison.Ordinal));

        await lab.RunAsync("/usr/bin/chmod", "u+w", archive);
        await lab.BackUpAsync();
        await Poll.UntilAsync("the check passes", async () => await lab.FailedAsync("BackupNode") == "");
    }

    [Fact]
    [Trait("Run", "soak")]
    public async Task A_backup_waits_for_a_backlog_of_the_archiver()
    {
        await using var lab = await StartAsync([], nodes: 1);
        await lab.BackUpAsync();
        await lab.DisturbArchiverAsync("sleep 8;");
        for (var i = 0; i < 10; i++)
        {
            await lab.WriteAsync("SELECT pg_logical_emit_message(true, 'test', ''); SELECT pg_switch_wal()");
        }

        Assert.NotNull((await lab.BackUpAsync(BackupType.Incremental)).RestorableUntil);
    }

    [Fact(Timeout = 240_000)]
    [Trait("Run", "soak")]
    public async Task A_standby_is_reinitialized_although_the_repository_hangs()
    {
        await using var lab = await StartAsync([], nodes: 2);
        await lab.BackUpAsync();

        // Reading a FIFO that has no writer blocks for ever.
        foreach (var file in Directory.GetFiles(lab.Repository, "backup.info*", SearchOption.AllDirectories))
        {
            File.Delete(file);
            await lab.RunAsync("/usr/bin/mkfifo", file);
        }

        var repair = new RepairRequest { Node = "pg02", Method = RepairMethod.Clone, Actor = "it@here" };
        await SucceedAsync(await lab.Cluster.PrepareAsync(repair, TestContext.Current.CancellationToken));
    }

    [Fact]
    [Trait("Run", "soak")]
    public async Task A_second_repository_gets_every_backup_and_damaged_files_fail_the_WAL_check()
    {
        await using var lab = await StartAsync([], nodes: 1);
        var (first, second) = (await lab.BackUpAsync(), lab.NewDirectory("second"));
        var options = $"repo2-path={second},repo2-cipher-type=aes-256-cbc,repo2-cipher-pass=file:{lab.PassphraseFile}";
        await lab.RestartAgentAsync("pg01", new() { ["PGCLUSTER_BACKUP_OPTIONS"] = options + ",compres-level=1" });
        Assert.Contains("compres-level", await lab.FailedAsync("Backup"), StringComparison.Ordinal);
        await lab.RestartAgentAsync("pg01", new() { ["PGCLUSTER_BACKUP_OPTIONS"] = options });

        await lab.BackUpAsync();

        Assert.NotEmpty(Directory.GetFiles(second, "backup.manifest", SearchOption.AllDirectories));
        var segment = await lab.ArchiveSegmentAsync();
        await lab.ArchiveSegmentAsync();
        Assert.Null((await lab.TestAsync()).Error);
        await lab.Files.WriteAsync((await lab.Files.FindAsync(segment + "-")).Single(), []);
        Directory.Delete(Path.Combine(lab.Repository, "backup", lab.Config.Name, first.Label), recursive: true);
        Assert.Matches($"(?s){segment} is missing.*{first.Label}.*its files are missing", await lab.FailedAsync("BackupWal"));
    }

    [Fact]
    [Trait("Run", "soak")]
    public async Task A_staging_copy_is_filled_and_refreshed_from_a_repository_that_it_only_reads()
    {
        await using var source = await StartAsync([], nodes: 1);
        await source.WriteAsync("CREATE TABLE orders (id int)");
        await source.BackUpAsync();
        var options = new Dictionary<string, string>
        {
            ["backup.repository"] = source.Repository, ["backup.stanza"] = source.Config.Name, ["backup.read_only"] = "true",
            ["backup.passphrase_file"] = source.PassphraseFile, ["backup.full_interval"] = "7d",
        };
        await using var staging = await StartAsync(options, nodes: 2, root: source.NewDirectory("new"));
        foreach (var rows in new[] { "1", "2" })
        {
            await source.WriteAsync("INSERT INTO orders VALUES (1)");
            await source.ArchiveSegmentAsync();
            var files = await source.Files.DescribeAsync();

            await staging.RestoreAsync("latest");

            await staging.UntilAllAsync("SELECT count(*) FROM orders", rows);
            await staging.CompleteAsync();
            await staging.WriteAsync("DROP TABLE orders");
            await staging.ArchiveSegmentAsync();
            await Assert.ThrowsAsync<PgClusterException>(() => staging.BackUpAsync());
            Assert.Equal(files, await source.Files.DescribeAsync());
            Assert.Equal("", await staging.FailedAsync("Backup"));
        }

        // Even without read_only, the staging copy must not archive into the other cluster's stanza.
        await staging.RestartAgentAsync(await staging.PrimaryAsync(), new() { ["PGCLUSTER_BACKUP_READ_ONLY"] = "false" });
        await Poll.UntilAsync("the check fails", async () => await staging.FailedAsync("BackupNode") != "");
        Assert.StartsWith("true", await staging.WriteAsync("SHOW archive_command"), StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_background_archiver_ends_with_its_server()
    {
        await using var lab = await StartAsync([], nodes: 1);
        await lab.BackUpAsync();
        var info = Directory.GetFiles(lab.Repository, "archive.info", SearchOption.AllDirectories).Single();
        File.Delete(info);
        await lab.RunAsync("/usr/bin/mkfifo", info);
        await lab.WriteAsync("SELECT pg_logical_emit_message(true, 'test', ''); SELECT pg_switch_wal()");
        await Poll.UntilAsync("the archiver hangs", IsArchiving);
        await lab.Cluster.SuspendAsync(TimeSpan.FromMinutes(10), "test", "it@here", false, Token);

        await lab.EndPostmasterAsync("pg01", UnixSignal.Quit);

        await Poll.UntilAsync("the archiver has ended", () => !IsArchiving());

        bool IsArchiving() => ProcessStat.AllPids().Any(pid =>
            ProcessTree.HasTitle(pid, "archive-push:async") && ProcessTree.HasTitle(pid, "--stanza=" + lab.Config.Name));
    }

    [Fact]
    [Trait("Run", "soak")]
    public async Task A_large_archive_is_verified_in_turns()
    {
        await using var lab = await StartAsync([], nodes: 1);
        await lab.BackUpAsync();
        var archive = Directory.GetDirectories(Path.Combine(lab.Repository, "archive", lab.Config.Name)).Single();
        var last = WalSegment.Parse(await lab.ArchiveSegmentAsync(), 16 << 20)!.Value.Number;

        // The archive gets dummy segments up to the position 19/0. Each 256 segments share a directory, and 0x19 is 25.
        for (var number = last + 1; number < 25 * 256; number++)
        {
            lab.NewDirectory(Path.GetDirectoryName(PathOf(number))!);
            await File.WriteAllBytesAsync(PathOf(number), new byte[600], Token);
        }

        Assert.Equal("19/0", await EndAsync());

        // A listing does not verify every directory again, so only the third one finds the gap at 18/0.
        File.Delete(PathOf(24 * 256));
        Assert.Equal(["19/0", "19/0", "18/0"], [await EndAsync(), await EndAsync(), await EndAsync()]);

        async Task<string> EndAsync() => (await lab.Cluster.Backups.ListAsync(Token)).Ranges[0].ToLsn;

        string PathOf(ulong number) =>
            Path.Combine(archive, $"00000001{number / 256:X8}", $"{WalSegment.Name(1, number, 16 << 20)}-{new string('0', 40)}.zst");
    }
}
