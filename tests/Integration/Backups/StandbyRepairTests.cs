using PgCluster.Engine.Cluster;
using PgCluster.Tests.Integration.Fixtures;

namespace PgCluster.Tests.Integration.Backups;

/// <summary>A repaired standby of a cluster with backups works, and so does the cluster's next failover.</summary>
[Trait("Run", "all")]
public sealed class StandbyRepairTests(BackupLab lab) : IClassFixture<BackupLab>
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_standby_that_was_promoted_manually_and_repaired_is_elected_and_archives()
    {
        await lab.WaitUntilLedAndSoundAsync();
        await lab.BackUpAsync();

        // Both promotions must fall into one segment.
        await lab.WriteAsync("ALTER SYSTEM SET archive_timeout = 0");
        await lab.WriteAsync("SELECT pg_reload_conf()");
        var (repaired, other) = await StandbysAsync();
        var abandoned = await PromoteAndRepairAsync(repaired);
        await SetNoFailoverAsync(other, true);
        await Poll.UntilAsync("every commit waits for the repaired standby", async () =>
            (await lab.Store.GetSynchronousAsync(Token))!.InForce.All(one => one.Count > 0 && one.Members(lab.Names).Contains(repaired)));
        await lab.WriteAsync("CREATE TABLE acknowledged AS SELECT generate_series(1, 100) AS id");

        var lost = await lab.LosePrimaryAsync();

        await lab.StartAgainAsync("agent-" + lost);
        Assert.Equal(repaired, await lab.PrimaryAsync());
        Assert.Equal("100", await lab.WriteAsync("SELECT count(*) FROM acknowledged"));
        Assert.Equal(abandoned + 1, (await lab.Store.GetLeaderAsync(Token))!.Timeline);
        await UntilArchiveIsCompleteAsync();
        await SetNoFailoverAsync(other, false);

        // pgBackRest has refused the second partial segment (error 45), and has never waited for its timeout (error 82).
        var logs = Directory.GetFiles(Path.Combine(lab.Info.Path, repaired), "*.log", SearchOption.AllDirectories);
        var log = string.Concat(logs.Select(File.ReadAllText));
        Assert.Contains("ERROR: [045]", log, StringComparison.Ordinal);
        Assert.DoesNotContain("ERROR: [082]", log, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_planned_failover_begins_a_timeline_above_the_abandoned_one()
    {
        await lab.WaitUntilLedAndSoundAsync();
        await lab.BackUpAsync();
        var (repaired, other) = await StandbysAsync();
        var abandoned = await PromoteAndRepairAsync(repaired);
        var failed = (await lab.Cluster.CheckAsync(Token)).Single(check => check is { Name: "BackupWal", Status: CheckStatus.Failed });

        await BackupLab.SucceedAsync(await lab.Cluster.PrepareAsync(new FailoverRequest { Target = other, Actor = "it@here" }, Token));

        Assert.Equal(abandoned + 1, (await lab.Store.GetLeaderAsync(Token))!.Timeline);
        Assert.Contains("Invoke-PgFailover", failed.Remedy, StringComparison.Ordinal);
        await UntilArchiveIsCompleteAsync();
    }

    private async Task SetNoFailoverAsync(string node, bool value)
    {
        var request = new SetNodeRequest { Name = node, NoFailover = value, Actor = "it@here" };
        await BackupLab.SucceedAsync(await lab.Cluster.PrepareAsync(request, Token));
        await lab.WaitUntilLedAndSoundAsync();
    }

    private async Task<(string First, string Second)> StandbysAsync()
    {
        var standbys = lab.Names.Except([await lab.PrimaryAsync()]).ToArray();
        return (standbys[0], standbys[1]);
    }

    /// <summary>Returns the timeline that the manual promotion began.</summary>
    private async Task<int> PromoteAndRepairAsync(string node)
    {
        var abandoned = (await lab.Store.GetLeaderAsync(Token))!.Timeline + 1;

        // A promotion at the start of a segment would leave no partial segment.
        await lab.WriteAsync($"CREATE TABLE before_timeline_{abandoned} ()");
        await lab.UntilAllAsync($"SELECT count(*) FROM before_timeline_{abandoned}", "0");
        await lab.KillAsync("agent-" + node);
        await lab.AskAsync(lab.PortOf(node), "SELECT pg_promote()");
        await Poll.UntilAsync("it has archived its partial segment and its history file", async () =>
            await lab.AskAsync(lab.PortOf(node), "SELECT count(*) FROM pg_ls_archive_statusdir() WHERE name LIKE '%.ready'") == "0");
        await lab.StartAgainAsync("agent-" + node);
        await Poll.UntilAsync("its agent has stopped it", async () =>
            (await lab.Cluster.GetNodesAsync(Token)).Single(one => one.Name == node) is { State: NodeState.Stopped });
        await BackupLab.SucceedAsync(await lab.Cluster.PrepareAsync(new RepairRequest { Node = node, Actor = "it@here" }, Token));
        await lab.WaitUntilSoundAsync();
        return abandoned;
    }

    private async Task UntilArchiveIsCompleteAsync()
    {
        await lab.WaitUntilLedAndSoundAsync();
        await lab.ArchiveSegmentAsync();
        await Poll.UntilAsync(
            "no file waits for the archiver",
            async () => await lab.WriteAsync("SELECT pg_stat_file('pgcluster.archive_inherited', true) IS NULL") == "True",
            BackupLab.Patience);
        Assert.Equal("", await lab.FailedAsync("BackupWal"));
    }
}
