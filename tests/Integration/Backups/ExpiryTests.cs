using PgCluster.Tests.Integration.Fixtures;

namespace PgCluster.Tests.Integration.Backups;

[Trait("Run", "all")]
public sealed class ExpiryTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    [Trait("Run", "soak")]
    public async Task A_restore_to_the_wrong_time_can_be_repeated_and_its_backups_displace_no_earlier_one()
    {
        await using var lab = await BackupLab.StartAsync(new() { ["backup.keep_days"] = "0" }, nodes: 1);
        await lab.WriteAsync("CREATE TABLE orders AS SELECT generate_series(1, 100) AS id");
        var first = await lab.BackUpAsync();
        var early = await lab.NowAsync();
        await lab.WriteAsync("DELETE FROM orders");
        var late = await lab.NowAsync();
        await lab.BackUpAsync();

        // The first restore is too late. The first backup must outlast both restores, and the backups that follow them.
        foreach (var (target, rows) in new[] { (late, "0"), (early, "100") })
        {
            var restore = await lab.RestoreAsync(target);
            await lab.UntilAllAsync("SELECT count(*) FROM orders", rows);
            await lab.UntilNoRequestAsync();
            Assert.Contains(first.Label, await lab.LabelsAsync());
            Assert.Contains(restore.Plan.Checks, check => check is { Name: "RestoreExpiry", Status: CheckStatus.Passed });
        }

        // Expiry waits until the restore is completed, and then proceeds with each new full backup.
        Assert.Equal(CheckStatus.Warning, (await ExpiryAsync(lab)).Status);
        await lab.Cluster.Backups.CompleteRestoreAsync(Token);
        await lab.BackUpAsync(BackupType.Incremental);
        Assert.Equal(CheckStatus.Passed, (await ExpiryAsync(lab)).Status);
        var all = await lab.LabelsAsync();
        Assert.Equal(first.Label, all[0]);

        var third = await lab.BackUpAsync();
        Assert.Equal(all.Skip(1).Append(third.Label), await lab.LabelsAsync());
        var fourth = await lab.BackUpAsync();
        Assert.Equal([third.Label, fourth.Label], await lab.LabelsAsync());
    }

    [Fact]
    [Trait("Run", "soak")]
    public async Task Expiry_waits_for_a_test_restore_a_silent_agent_and_a_restore_that_a_former_leader_began()
    {
        await using var lab = await BackupLab.StartAsync(new() { ["backup.keep_full"] = "1", ["backup.keep_days"] = "0" }, nodes: 2);
        var first = await lab.BackUpAsync();

        // A backup does not expire while a test restore uses it.
        var test = await lab.Cluster.Backups.TestAsync(null, null, async server =>
        {
            await lab.BackUpAsync();
            Assert.Contains(first.Label, await lab.LabelsAsync());
            return null;
        }, null, Token);
        Assert.Null(test.Error);
        await UntilExpiredAsync();

        // Nor does it expire while an agent is silent.
        await lab.KillAsync("agent-" + test.Node);
        var kept = await lab.BackUpAsync();
        Assert.Equal(2, (await lab.LabelsAsync()).Length);
        Assert.Contains(test.Node, (await ExpiryAsync(lab)).Evidence, StringComparison.Ordinal);
        await lab.StartAgainAsync("agent-" + test.Node);
        await UntilExpiredAsync();

        // A failed recovery leaves nothing on its node, so only etcd knows of it.
        await lab.WaitUntilSoundAsync();
        Assert.Equal(OperationOutcome.RolledBack, (await (await lab.PlanAsync("FF/0", sideServer: true)).RunAsync(null, Token)).Outcome);
        await lab.FailOverAsync();
        await lab.BackUpAsync();
        Assert.Contains(kept.Label, await lab.LabelsAsync());
        Assert.Contains("Complete-PgClusterRestore", (await ExpiryAsync(lab)).Remedy, StringComparison.Ordinal);
        await lab.Cluster.Backups.CompleteRestoreAsync(Token);
        Assert.Equal((await lab.BackUpAsync()).Label, Assert.Single(await lab.LabelsAsync()));

        Task UntilExpiredAsync() =>
            Poll.UntilAsync("the older backup has expired", async () => await lab.LabelsAsync() is [_], BackupLab.Patience);
    }

    [Fact]
    [Trait("Run", "soak")]
    public async Task The_retention_in_the_file_of_an_administrator_applies_unless_that_file_disables_expiry()
    {
        await using var lab = await BackupLab.StartAsync(new() { ["backup.keep_full"] = "5" }, nodes: 1);
        await lab.BackUpAsync();
        var file = Path.Combine(lab.Home, "pgbackrest.conf");
        var text = (await File.ReadAllTextAsync(lab.DataOf("pg01") + ".pgbackrest/pgbackrest.conf", Token))
            .Replace("retention-full=5", "retention-full=1", StringComparison.Ordinal) + $"pg1-socket-path={lab.Info.Path}/s";

        // The administrator's configuration is the generated one with a retention of one backup, and with its stanza in conf.d.
        var stanza = text.IndexOf($"[{lab.Config.Name}]", StringComparison.Ordinal);
        BackupLab.WriteSecret(Path.Combine(lab.NewDirectory("conf.d"), "stanza.conf"), text[stanza..]);
        text = text[..stanza];
        BackupLab.WriteSecret(file, text);

        // The agent gets that file in place of its own options for the repository.
        await File.WriteAllLinesAsync(
            lab.Info.ConfigFile,
            (await File.ReadAllLinesAsync(lab.Info.ConfigFile, Token))
                .Where(line => line.Split(' ')[0] is not ("repository" or "passphrase_file")),
            Token);
        await lab.KillAsync("agent-pg01");
        await lab.StartAgainAsync("agent-pg01", new Dictionary<string, string?> { ["PGCLUSTER_BACKUP_CONFIG_FILE"] = file });
        await lab.WaitUntilLedAsync();

        await lab.BackUpAsync();
        Assert.Equal(2, (await lab.LabelsAsync()).Length);

        // Nothing has expired so far, because the file has expire-auto=n.
        BackupLab.WriteSecret(file, text.Replace("expire-auto=n", "", StringComparison.Ordinal));
        Assert.Equal((await lab.BackUpAsync()).Label, Assert.Single(await lab.LabelsAsync()));
    }

    private static async Task<PreflightCheck> ExpiryAsync(BackupLab lab) =>
        Assert.Single(await lab.Cluster.CheckAsync(Token), check => check.Name == "BackupExpiry");
}
