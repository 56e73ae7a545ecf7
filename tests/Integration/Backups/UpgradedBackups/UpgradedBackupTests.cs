using PgCluster.Engine.Cluster;
using static PgCluster.Tests.Integration.Backups.UpgradedBackups.UpgradedBackupLab;

namespace PgCluster.Tests.Integration.Backups.UpgradedBackups;

[Trait("Run", "soak")]
public sealed class UpgradedBackupTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_time_before_the_upgrade_is_restored_with_the_old_programs()
    {
        await using var lab = new UpgradedBackupLab(nodes: 3);
        await lab.InitializeAsync();
        var old = await lab.BackUpAsync();
        var before = await lab.InsertAsync(1);
        await lab.InsertAsync(2);
        await lab.UpgradeAsync();
        await lab.AssertBackupsAsync(Old, New);
        Assert.Contains("not been completed", (await lab.PlanAsync(before)).Plan.Refusal?.Message, StringComparison.Ordinal);
        await lab.CompleteUpgradeAsync();
        await lab.InsertAsync(3);

        // Only the new version has this setting. It prevents a replacement, but no temporary server.
        await lab.ApplySettingsAsync(new() { ["io_workers"] = "2", ["work_mem"] = "7MB" });
        Assert.Contains("io_workers", (await lab.PlanAsync(before)).Plan.Refusal?.Message, StringComparison.Ordinal);
        Assert.Equal("15: 1", await lab.StateAtAsync(before));
        Assert.Equal("15: 1,2", await lab.StateAtAsync("latest", old.Label));
        Assert.Equal("7MB", await lab.AskAtAsync(BackupLab.To(before), "SHOW work_mem"));
        Assert.Null((await lab.TestAsync(old.Label)).Error);
        await lab.ApplySettingsAsync(new() { ["io_workers"] = null });

        // Without the old programs, the old backup can be neither restored nor tested.
        Directory.Move($"{lab.Root}/{Old}", $"{lab.Root}/removed");
        Assert.Equal(Reason.MissingProgram, (await lab.PlanAsync(before, sideServer: true)).Plan.Refusal?.Reason);
        Assert.Equal(Reason.MissingProgram, (await Assert.ThrowsAsync<PgClusterException>(() => lab.TestAsync(old.Label))).Reason);
        Directory.Move($"{lab.Root}/removed", $"{lab.Root}/{Old}");

        // The last row is not archived when the cluster is replaced.
        await lab.RestoreAsync(before, sideServer: true);
        await lab.InsertAsync(4);
        Assert.Contains("then runs PostgreSQL 15", (await lab.RestoreAsync(before)).Change, StringComparison.Ordinal);
        await lab.AssertBackupsAsync(Old, New, Old);
        await lab.CompleteAsync();
        await lab.FailOverAsync();
        await lab.InsertAsync(5);
        await lab.ArchiveSegmentAsync();
        await lab.UntilAllAsync(State, "15: 1,5");

        await lab.RestoreAsync(BackupLab.To(null) with { Undo = true });
        await lab.UntilAllAsync(State, "18: 1,2,3,4");
        await lab.AssertBackupsAsync(Old, New, Old, New);
    }

    [Fact]
    [Trait("Run", "soak")]
    public async Task After_a_rollback_all_times_stay_restorable_until_their_backups_expire()
    {
        await using var lab = new UpgradedBackupLab(nodes: 3);
        await lab.InitializeAsync();
        await lab.BackUpAsync();
        var old = await lab.BackUpAsync();
        var before = await lab.InsertAsync(1);
        await lab.InsertAsync(2);
        await lab.UpgradeAsync();
        await lab.AssertBackupsAsync(Old, Old, New);
        var during = await lab.InsertAsync(3);
        await lab.ArchiveSegmentAsync();

        // After the rollback, the times before, during and after the upgrade can all be restored.
        await lab.RollBackAsync();
        await lab.AssertBackupsAsync(Old, Old, New, Old);
        var after = await lab.InsertAsync(4);
        await lab.InsertAsync(5);
        await lab.BackUpAsync();
        await lab.AssertBackupsAsync(Old, New, Old, Old);
        var abandoned = (await lab.LabelsAsync())[1];
        Assert.Equal("15: 1", await lab.StateAtAsync(before));
        Assert.Equal("15: 1,2,4", await lab.StateAtAsync(after, old.Label));
        Assert.Contains((await lab.PlanAsync(during)).Plan.Checks, c => c.Remedy?.Contains(old.Label, StringComparison.Ordinal) == true);
        Assert.Equal("18: 1,2,3", await lab.StateAtAsync(during));
        Assert.Equal("18: 1,2,3", await lab.StateAtAsync(during, abandoned));
        await lab.CompleteAsync();

        await lab.UpgradeAsync();
        await lab.AssertBackupsAsync(Old, New, Old, Old, New);
        await lab.CompleteUpgradeAsync();

        // After a second upgrade, the backup of the abandoned one is removed, and new backups displace the old ones.
        await lab.Cluster.Backups.RemoveAsync(abandoned, _ => Task.FromResult(true), Token);
        await lab.AssertBackupsAsync(Old, Old, Old, New);
        Assert.Equal("15: 1,2,4", await lab.StateAtAsync(after));
        await lab.CompleteAsync();

        await lab.BackUpAsync();
        await lab.AssertBackupsAsync(Old, New, New);

        // pgBackRest names an archive after its version, and numbers them: 15-1, 18-2, 15-3 after the rollback, and 18-4.
        Assert.Equal(["15-3", "18-4"], Archives());
        await lab.BackUpAsync();
        await lab.AssertBackupsAsync(New, New);
        Assert.Equal(["18-4"], Archives());

        IEnumerable<string?> Archives() =>
            Directory.GetDirectories($"{lab.Repository}/archive/{lab.Config.Name}").Select(Path.GetFileName).Order(StringComparer.Ordinal);
    }

    [Fact]
    [Trait("Run", "soak")]
    public async Task The_rollback_node_is_left_out_of_a_restore_and_joins_it_at_the_completion()
    {
        await using var lab = new UpgradedBackupLab(nodes: 3);
        await lab.InitializeAsync();
        await lab.BackUpAsync();
        var kept = (await lab.UpgradeAsync()).RollbackNode!;
        var target = await lab.InsertAsync(1);
        await lab.InsertAsync(2);
        await NodeSuspensions.DeleteAsync(lab.Store, kept, Token);

        await lab.RestoreAsync(target);

        await lab.Cluster.WaitForNodesAsync(null, NodeCondition.Ready, BackupLab.Patience, _ => { }, Token);
        Assert.Equal(Old, PostgresBinaries.ReadMajor(lab.DataOf(kept)));
        await lab.CompleteUpgradeAsync();
        await lab.UntilAllAsync(State, "18: 1");
    }

    [Fact]
    [Trait("Run", "soak")]
    public async Task Unarchived_WAL_of_a_replaced_version_is_not_deleted_and_stays_restorable()
    {
        await using var lab = new UpgradedBackupLab(nodes: 1);
        await lab.InitializeAsync();
        await lab.BackUpAsync();
        var before = await lab.InsertAsync(1);
        await lab.UpgradeAsync();
        await lab.CompleteUpgradeAsync();
        await lab.InsertAsync(2);
        await lab.RestoreAsync(before, sideServer: true);
        await lab.InsertAsync(3);
        var segment = await lab.WriteAsync("SELECT pg_walfile_name(pg_current_wal_lsn())");
        await lab.RestoreAsync(before);
        await lab.AssertBackupsAsync(Old, New, Old);
        File.Delete(Assert.Single(
            Directory.GetFiles($"{lab.Repository}/archive/{lab.Config.Name}/18-2", $"{segment}-*", SearchOption.AllDirectories)));

        var error = await Assert.ThrowsAsync<PgClusterException>(() => lab.Cluster.Backups.CompleteRestoreAsync(Token));

        Assert.Contains(segment, error.Message, StringComparison.Ordinal);
        await lab.RestoreAsync(BackupLab.To(null) with { Undo = true });
        Assert.Equal("18: 1,2,3", await lab.WriteAsync(State));
    }

    /// <summary>On one machine, two servers cannot have a tablespace at the same path.</summary>
    [Theory]
    [Trait("Run", "soak")]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_tablespace_keeps_only_the_files_of_the_restored_version(bool inPlace)
    {
        await using var lab = new UpgradedBackupLab(nodes: 1);
        await lab.InitializeAsync();
        var space = lab.NewDirectory("space");
        await lab.WriteAsync($"CREATE TABLESPACE space LOCATION '{space}'");
        await lab.WriteAsync("CREATE TABLE orders (id int) TABLESPACE space");
        await lab.BackUpAsync();
        var before = await lab.InsertAsync(1);
        await lab.InsertAsync(2);
        await lab.UpgradeAsync();
        await lab.AssertBackupsAsync(Old, New);
        await lab.CompleteUpgradeAsync();

        await lab.RestoreAsync(BackupLab.To(before) with { InPlace = inPlace });

        Assert.Equal("15: 1", await lab.WriteAsync(State));
        await lab.AssertBackupsAsync(Old, New, Old);
        await lab.Cluster.Backups.CompleteRestoreAsync(Token);
        Assert.StartsWith($"{space}/PG_15_", Assert.Single(Directory.GetDirectories(space)), StringComparison.Ordinal);
    }
}
