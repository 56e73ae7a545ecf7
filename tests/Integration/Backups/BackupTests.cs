using System.Security.Cryptography;
using PgCluster.Engine.State;
using PgCluster.Tests.Integration.Fixtures;

namespace PgCluster.Tests.Integration.Backups;

[Trait("Run", "all")]
public sealed class BackupTests(BackupLab lab) : IClassFixture<BackupLab>
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_test_restore_replays_the_archive_and_changes_nothing_in_the_repository()
    {
        await lab.BackUpAsync();
        await lab.WriteAsync("CREATE TABLE proven AS SELECT generate_series(1, 500) AS id");
        await lab.ArchiveSegmentAsync();
        var before = Digest(lab.Repository);

        string? rows = null;
        var test = await lab.Cluster.TestBackupAsync(null, null, async server =>
        {
            rows = await lab.AskAsync(server.Port, "SELECT count(*) FROM proven");
            await lab.AskAsync(server.Port, "DROP TABLE proven; SELECT pg_switch_wal(); CHECKPOINT");
            return null;
        }, null, Token);

        Assert.Equal((null, "500"), (test.Error, rows));
        Assert.NotEqual(await lab.PrimaryAsync(), test.Node);
        Assert.Equal(before, Digest(lab.Repository));
        Assert.Contains(await lab.Cluster.CheckAsync(Token), check => check is { Name: "BackupProven", Status: CheckStatus.Passed });
        Assert.True((await lab.PlanAsync("latest")).Details.ExpectedSeconds > 0);
    }

    [Fact]
    public async Task A_deleted_segment_ends_the_range_and_fails_the_check()
    {
        await lab.BackUpAsync();
        await lab.ArchiveSegmentAsync();
        var segment = await lab.ArchiveSegmentAsync();
        await lab.NowAsync();
        var inGap = await lab.NowAsync();
        await lab.ArchiveSegmentAsync();
        await Poll.UntilAsync("the archive has no gap", async () => await lab.FailedAsync("BackupWal") == "");

        using (new Hidden(Directory.GetFiles(lab.Archive, segment + "-*", SearchOption.AllDirectories).Single(), lab.Home))
        {
            Assert.Matches($"{segment} is missing from the archive, so no time after .* UTC", await lab.FailedAsync("BackupWal"));
            Assert.Equal(segment, (await lab.Cluster.GetBackupsAsync(Token)).Ranges[^1].MissingSegment);
            await Assert.ThrowsAsync<PgClusterException>(() => lab.PlanAsync(inGap));
            await Assert.ThrowsAsync<PgClusterException>(() => lab.PlanAsync("latest"));
        }

        Assert.Equal("", await lab.FailedAsync("BackupWal"));
    }

    [Fact]
    public async Task A_deleted_or_foreign_history_file_fails_the_check()
    {
        await lab.BackUpAsync();
        await lab.FailOverAsync();
        await lab.ArchiveSegmentAsync();
        var history = Directory.GetFiles(lab.Archive, "*.history").Max()!;
        using (new Hidden(history, lab.Home))
        {
            await Poll.UntilAsync("the check fails", async () =>
                (await lab.FailedAsync("BackupWal")).Contains($"{Path.GetFileName(history)} is missing", StringComparison.Ordinal));
        }

        var foreign = Path.Combine(lab.Archive, "000000F0.history");
        File.Copy(history, foreign);
        BackupLab.Account?.Own(foreign);
        var evidence = await lab.FailedAsync("BackupWal");
        File.Delete(foreign);
        Assert.Contains("000000F0.history of another server", evidence, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_damaged_backup_fails_its_test_the_check_and_a_restore()
    {
        var backup = await lab.BackUpAsync();
        var bundle = Directory.GetFiles(lab.Repository, "*", SearchOption.AllDirectories)
            .Where(file => file.Contains(backup.Label + "/bundle/", StringComparison.Ordinal)).MaxBy(file => new FileInfo(file).Length)!;
        var bytes = await File.ReadAllBytesAsync(bundle, Token);
        Array.Clear(bytes, bytes.Length / 2, 4096);
        await File.WriteAllBytesAsync(bundle, bytes, Token);
        var postmaster = lab.Postmaster(await lab.PrimaryAsync());

        Assert.Contains("pgBackRest failed", (await lab.TestAsync()).Error, StringComparison.Ordinal);
        Assert.Contains(backup.Label, await lab.FailedAsync("BackupProven"), StringComparison.Ordinal);
        Assert.Equal(OperationOutcome.RolledBack, (await (await lab.PlanAsync("latest")).RunAsync(null, Token)).Outcome);
        Assert.True(postmaster.IsRunning);

        await lab.BackUpAsync();
        Assert.Null((await lab.TestAsync()).Error);
        Assert.Equal("", await lab.FailedAsync("BackupProven"));
    }

    [Theory]
    [InlineData("passphrase", "the passphrase is wrong")]
    [InlineData("mount", "does not exist on")]
    public async Task An_unusable_repository_gives_its_cause_and_leaves_the_cluster_alone(string fault, string cause)
    {
        await lab.BackUpAsync();
        var postmaster = lab.Postmaster(await lab.PrimaryAsync());
        try
        {
            if (fault == "mount")
            {
                Directory.Move(lab.Repository, lab.Repository + ".away");
            }
            else
            {
                BackupLab.WriteSecret(lab.PassphraseFile, "another");
            }

            foreach (var call in new Func<Task>[] { () => lab.BackUpAsync(), () => lab.TestAsync(), () => lab.PlanAsync("latest") })
            {
                Assert.Contains(cause, (await Assert.ThrowsAsync<PgClusterException>(call)).Message, StringComparison.Ordinal);
            }

            Assert.Contains(cause, await lab.FailedAsync("BackupRepository"), StringComparison.Ordinal);
            await lab.WriteThroughAsync("app");
            Assert.True(postmaster.IsRunning);
        }
        finally
        {
            BackupLab.WriteSecret(lab.PassphraseFile, lab.Passphrase);
            if (fault == "mount")
            {
                Directory.Move(lab.Repository + ".away", lab.Repository);
            }
        }

        await lab.BackUpAsync(BackupType.Incremental);
    }

    [Theory]
    [InlineData("planned")]
    [InlineData("crash")]
    [InlineData("before")]
    public async Task A_failover_during_or_right_before_a_backup_results_in_one_backup(string failover)
    {
        await lab.BackUpAsync(BackupType.Incremental);
        var (primary, began) = (await lab.PrimaryAsync(), (await lab.Cluster.GetBackupsAsync(Token)).Backups[^1].StartedAt);
        Task<ClusterBackup> backup;
        if (failover == "before")
        {
            await BackupLab.SucceedAsync(await lab.Cluster.PrepareAsync(new FailoverRequest { Actor = "it@here", Why = "test" }, Token));
            backup = lab.BackUpAsync();
        }
        else
        {
            // The backup cannot end while the archiver is stopped.
            var archiver = Assert.Single(Adapters.Process.ProcessTree.ChildrenTitled(lab.Postmaster(primary).Pid, "archiver"));
            archiver.Signal(UnixSignal.Stop);
            backup = lab.BackUpAsync();
            await Poll.UntilAsync("the backup has begun", async () =>
                await lab.WriteAsync("SELECT count(*) FROM pg_stat_activity WHERE application_name LIKE 'pgBackRest%' AND query LIKE '%pg_%backup%'") != "0");
            var moving = failover == "planned" ? lab.FailOverAsync() : lab.EndPostmasterAsync(primary, UnixSignal.Kill);
            await Poll.UntilAsync("another node is the leader", async () => (await lab.Store.GetLastLeaderAsync(Token))!.Node != primary);
            archiver.Signal(UnixSignal.Continue);
            await moving;
        }

        var taken = await backup;
        Assert.Equal(taken.Label, Assert.Single((await lab.Cluster.GetBackupsAsync(Token)).Backups, one => one.StartedAt > began).Label);
        Assert.Equal((await lab.Store.GetLeaderAsync(Token))!.Timeline, taken.Timeline);
        Assert.NotEqual(primary, await lab.PrimaryAsync());
        await lab.WaitUntilLedAndSoundAsync();
        Assert.Equal("", await lab.FailedAsync("BackupWal"));
    }

    [Fact]
    public async Task A_standby_is_reinitialized_from_the_repository()
    {
        var backup = await lab.BackUpAsync();
        await lab.WriteAsync("CREATE TABLE later AS SELECT generate_series(1, 700) AS id");
        await lab.ArchiveSegmentAsync();
        var primary = await lab.PrimaryAsync();
        var standby = lab.Names.First(name => name != primary);

        await BackupLab.SucceedAsync(await lab.Cluster.PrepareAsync(
            new RepairRequest { Node = standby, Method = RepairMethod.Clone, Actor = "it@here" }, Token));

        await lab.UntilAllAsync("SELECT count(*) FROM later", "700");
        var label = await File.ReadAllTextAsync(Path.Combine(lab.Info.Path, standby, "data", "backup_label.old"), Token);
        Assert.Contains($"START WAL LOCATION: {backup.StartLsn} ", label, StringComparison.Ordinal);
        await lab.WaitUntilSoundAsync();
    }

    [Fact]
    public async Task The_passphrase_is_neither_in_etcd_nor_in_logs_nor_in_the_server_settings()
    {
        await lab.BackUpAsync(BackupType.Differential);
        await lab.TestAsync();
        string[] texts =
        [
            .. (await lab.Store.ListAsync("/", Token)).Entries.Select(entry => entry.Value),
            .. Directory.GetFiles(lab.Info.Path, "*.log", SearchOption.AllDirectories).Select(File.ReadAllText),
            await lab.WriteAsync("SELECT string_agg(setting, ' ') FROM pg_settings"),
        ];
        Assert.Contains(texts, text => text.Contains("archive-push", StringComparison.Ordinal));
        Assert.DoesNotContain(texts, text => text.Contains(lab.Passphrase[..24], StringComparison.Ordinal));
        var info = Directory.GetFiles(lab.Repository, "backup.info", SearchOption.AllDirectories).Single();
        Assert.StartsWith("Salted__", await File.ReadAllTextAsync(info, Token), StringComparison.Ordinal);
    }

    private static string[] Digest(string directory) => [.. Directory.GetFiles(directory, "*", SearchOption.AllDirectories)
        .Order(StringComparer.Ordinal).Select(file => $"{file} {Convert.ToHexString(SHA256.HashData(File.ReadAllBytes(file)))}")];

    /// <summary>Moves a file away until it is disposed.</summary>
    private sealed class Hidden : IDisposable
    {
        private readonly (string From, string To) _move;

        public Hidden(string file, string directory)
        {
            _move = (file, Path.Combine(directory, Path.GetFileName(file)));
            File.Move(_move.From, _move.To);
        }

        public void Dispose()
        {
            File.Move(_move.To, _move.From);
            BackupLab.Account?.Own(_move.From);
        }
    }
}
