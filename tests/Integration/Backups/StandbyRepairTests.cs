using PgCluster.Engine.Cluster;
using PgCluster.Tests.Integration.Fixtures;

namespace PgCluster.Tests.Integration.Backups;

/// <summary>A repaired standby of a cluster with backups works, and so does the cluster's next failover.</summary>
[Trait("Run", "all")]
public sealed class StandbyRepairTests(BackupLab lab) : IClassFixture<BackupLab>
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    [Trait("Run", "soak")]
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
        var log = ReadLogs(repaired);
        Assert.Contains("ERROR: [045]", log, StringComparison.Ordinal);
        Assert.DoesNotContain("ERROR: [082]", log, StringComparison.Ordinal);
    }

    [Fact]
    [Trait("Run", "soak")]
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

    [Fact]
    public async Task The_repair_of_a_standby_that_streams_without_a_database_fails_and_names_the_cure()
    {
        await lab.WaitUntilLedAndSoundAsync();
        var (damaged, _) = await StandbysAsync();
        await lab.WriteAsync("CREATE DATABASE spare");
        var oid = await lab.WriteAsync("SELECT oid::text FROM pg_database WHERE datname = 'spare'");
        await lab.WriteAsync("CHECKPOINT");
        await lab.UntilAllAsync("SELECT count(*)::text FROM pg_database WHERE datname = 'spare'", "1");
        var stop = new NodeSuspensionRequest { Node = damaged, ShutDown = true, Force = true, Actor = "it@here" };
        await BackupLab.SucceedAsync(await lab.Cluster.PrepareAsync(stop, Token));
        Directory.Delete(Path.Combine(lab.DataOf(damaged), "base", oid), recursive: true);

        var repair = await lab.Cluster.PrepareAsync(new RepairRequest { Node = damaged, Actor = "it@here" }, Token);
        var report = await repair.RunAsync(null, Token);

        Assert.Contains("streams, but", report.Error, StringComparison.Ordinal);
        Assert.Contains("-Method Clone", report.Error, StringComparison.Ordinal);
        await lab.WriteAsync("DROP DATABASE spare");
        await lab.Cluster.ResumeNodeAsync(damaged, "it@here", Token);
    }

    [Fact]
    [Trait("Run", "soak")]
    public async Task A_standby_that_cannot_replay_the_WAL_after_the_backup_gets_a_base_backup()
    {
        await lab.WaitUntilLedAndSoundAsync();
        var backup = await lab.BackUpAsync();
        var primary = await lab.PrimaryAsync();
        var (first, second) = await StandbysAsync();

        // At first, a standby can be reinitialized from the backup.
        await BackupLab.SucceedAsync(await PlanCloneAsync(first));
        Assert.Contains($"initialized from backup {backup.Label}", ReadLogs(first), StringComparison.Ordinal);
        await lab.EndPostmasterAsync(second, UnixSignal.Interrupt);
        await CrashAsync(first);

        // The stopped standby streams when it is started, and then crashes too.
        var follow = await lab.Cluster.PrepareAsync(new RepairRequest { Node = second, Actor = "it@here" }, Token);
        Assert.NotEqual(OperationOutcome.Succeeded, (await follow.RunAsync(null, Token)).Outcome);

        // A standby from the backup would crash at the same record, so the repair falls back to a base backup.
        var report = await (await PlanCloneAsync(first)).RunAsync(null, Token);

        Assert.True(report.Outcome == OperationOutcome.Succeeded, report.Error);
        Assert.Equal("1", await lab.AskAsync(lab.PortOf(first), "SELECT count(*) FROM after_tablespace"));
        Assert.Contains($"base backup of {primary}", report.Steps.Single(step => step.Name == "clone").Detail, StringComparison.Ordinal);
        Assert.Contains($"Taking a base backup of {primary}, because the restored standby", ReadLogs(first), StringComparison.Ordinal);

        // The agent dies after it has put the backup in place. Its successor finds a standby that crashes.
        var global = Path.Combine(lab.DataOf(second), "global");
        await File.WriteAllTextAsync(Path.Combine(global, "old"), "", Token);
        var interrupted = (await PlanCloneAsync(second)).RunAsync(null, Token);
        await Poll.UntilAsync(
            "the backup is in place", () => !File.Exists(Path.Combine(global, "old")) && Directory.Exists(global), BackupLab.Patience);
        await lab.KillAsync("agent-" + second);
        await interrupted;
        await lab.StartAgainAsync("agent-" + second);
        await lab.UntilAllAsync("SELECT count(*) FROM after_tablespace", "1");
        await Poll.UntilAsync("the history names the source", async () => (await lab.Cluster.GetHistoryAsync(Token)).Any(entry =>
            entry.Kind == "rejoin" && entry.Why.Contains($"from a base backup of {primary}", StringComparison.Ordinal)));
        await lab.WaitUntilLedAndSoundAsync();
    }

    private string ReadLogs(string node) =>
        string.Concat(Directory.GetFiles(Path.Combine(lab.Info.Path, node), "*.log").Select(File.ReadAllText));

    private async Task SetNoFailoverAsync(string node, bool value)
    {
        var request = new SetNodeRequest { Name = node, NoFailover = value, Actor = "it@here" };
        await BackupLab.SucceedAsync(await lab.Cluster.PrepareAsync(request, Token));
        await lab.WaitUntilLedAndSoundAsync();
    }

    private async Task<IOperation> PlanCloneAsync(string node) =>
        await lab.Cluster.PrepareAsync(new RepairRequest { Node = node, Method = RepairMethod.Clone, Actor = "it@here" }, Token);

    private async Task<(string First, string Second)> StandbysAsync()
    {
        var standbys = lab.Names.Except([await lab.PrimaryAsync()]).ToArray();
        return (standbys[0], standbys[1]);
    }

    /// <summary>
    /// Crashes a standby with the WAL record of a tablespace whose directory no longer exists when that record is replayed.
    /// </summary>
    private async Task CrashAsync(string standby)
    {
        await lab.AskAsync(lab.PortOf(standby), "SELECT pg_wal_replay_pause()");

        // With this much WAL before that record, a restored standby streams before it crashes.
        await lab.WriteAsync("SET synchronous_commit = local; CREATE TABLE before_tablespace AS SELECT generate_series(1, 150000) AS id");
        var directory = lab.NewDirectory("tablespace");
        await lab.WriteAsync($"CREATE TABLESPACE gone LOCATION '{directory}'");
        await lab.WriteAsync("DROP TABLESPACE gone");
        await lab.WriteAsync("CREATE TABLE after_tablespace AS SELECT 1 AS id");
        Directory.Delete(directory);
        var postmaster = lab.Postmaster(standby);
        await lab.AskAsync(lab.PortOf(standby), "SELECT pg_wal_replay_resume()");
        await Poll.UntilAsync($"{standby} has crashed", () => !postmaster.IsRunning);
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
