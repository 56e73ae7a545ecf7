using PgCluster.Playground;
using PgCluster.Tests.Integration.Backups;
using PgCluster.Tests.Integration.Fixtures;
using PgCluster.Tests.Integration.Labs;
using PgCluster.Tests.Integration.Settings;
using PgCluster.Tests.Integration.Together;

namespace PgCluster.Tests.Integration.Daemons.Upgrade;

[Trait("Run", "all")]
public sealed class Release040Tests(Release040 released) : RollingUpgradeTests(released), IClassFixture<Release040>;

[Trait("Run", "soak")]
public sealed class Release030Tests(Release030 released) : RollingUpgradeTests(released), IClassFixture<Release030>;

/// <summary>Agents of a release and current agents in one cluster.</summary>
[Collection(nameof(ReleasedAgent))]
public abstract class RollingUpgradeTests(ReleasedAgent released)
{
    protected ReleasedAgent Released => released;

    [Fact]
    public async Task A_cluster_with_backups_and_managed_settings_fails_over_between_the_versions_and_restores_its_old_backup()
    {
        await using var lab = new LabWithBackups(released);
        await lab.InitializeAsync();
        var (current, _) = await AgentProgram.PrepareAsync(
            TestAgent.Path, ClusterLab.Account, Path.Combine(lab.Info.Path, "current"), TimeProvider.System, ClusterLab.Token);
        await BackupLab.SucceedAsync(await lab.Cluster.PrepareAsync(SettingsLab.Set(("work_mem", "9MB")), ClusterLab.Token));
        await lab.WriteAsync("CREATE TABLE state AS SELECT 'before' AS name");
        await lab.BackUpAsync();
        var target = await lab.NowAsync();
        await lab.WriteAsync("UPDATE state SET name = 'after'");

        // With two nodes, each failover goes to the other version.
        await UpgradeAsync("pg02");
        if (released is Release020)
        {
            Assert.Contains(
                "pg01: its agent is too old for a major upgrade",
                (await lab.Cluster.PrepareAsync(new MajorUpgradeRequest { To = 19 }, null, ClusterLab.Token)).Plan.Refusal?.Message);
        }

        await FailOverAsync();
        await FailOverAsync();
        await UpgradeAsync("pg01");

        await Poll.UntilAsync("no check fails", async () => await lab.FailedAsync("") == "");
        await lab.RestoreAsync(target);
        await lab.UntilAllAsync("SELECT name || ' ' || current_setting('work_mem') FROM state", "before 9MB");

        async Task UpgradeAsync(string node)
        {
            await using var meter = await lab.StartWritersAsync(2);
            await OperationSteps.ReloadAsync(lab, "agent-" + node, program: current);
            await OperationSteps.ReloadAsync(lab, "proxy-" + node, program: current);
            await lab.WaitUntilLedAndSoundAsync();
            Assert.Empty((await meter.StopAsync(ClusterLab.Token)).Errors);
        }

        async Task FailOverAsync()
        {
            await lab.UntilAllSynchronousAsync();
            var primary = await lab.PrimaryAsync();
            await using var meter = await lab.StartWritersAsync(2);
            await lab.EndPostmasterAsync(primary, UnixSignal.Kill);
            await lab.UntilReplacedAsync(primary);
            await lab.WaitUntilLedAndSoundAsync();
            Assert.Equal(0, (await meter.StopAsync(ClusterLab.Token)).LostCommits);
        }
    }

    [Fact]
    public async Task A_restore_of_the_old_version_is_undone_and_completed_after_the_upgrade()
    {
        await using var lab = new LabWithBackups(released);
        await lab.InitializeAsync();
        var (current, _) = await AgentProgram.PrepareAsync(
            TestAgent.Path, ClusterLab.Account, Path.Combine(lab.Info.Path, "current"), TimeProvider.System, ClusterLab.Token);
        await lab.WriteAsync("CREATE TABLE state AS SELECT 'before' AS name");
        await lab.BackUpAsync();
        var target = await lab.NowAsync();
        await lab.WriteAsync("UPDATE state SET name = 'after'");
        await lab.RestoreAsync(target);
        await lab.UntilNoRequestAsync();
        foreach (var node in lab.Names)
        {
            await OperationSteps.ReloadAsync(lab, "agent-" + node, program: current);
        }

        await lab.WaitUntilLedAndSoundAsync();
        await lab.RestoreAsync(BackupLab.To("latest") with { Timeline = 1 });

        await lab.UntilAllAsync("SELECT name FROM state", "after");
        Assert.Equal(2, (await lab.Cluster.Backups.CompleteRestoreAsync(ClusterLab.Token)).Removed.Count);
    }

    private sealed class LabWithBackups(ReleasedAgent released) : BackupLab
    {
        protected override int Nodes => 2;

        // Poolers follow the primary's logins since version 0.3.0.
        protected override bool HasFixedLogins => released is Release020;

        protected override Dictionary<string, string> Settings =>
            new(base.Settings) { ["agent.handoff_directory"] = Path.Combine(Home, "run") };

        protected override Task<string> FindAgentAsync() => Task.FromResult(released.Program);
    }
}
