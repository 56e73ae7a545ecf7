using PgCluster.Tests.Integration.Fixtures;
using PgCluster.Tests.Integration.Labs;

namespace PgCluster.Tests.Integration.Backups.Recoveries;

/// <summary>Restores that cannot rely on the nodes' files, or on the roles and the host of their target's time.</summary>
[Trait("Run", "all")]
public sealed class DisasterTests
{
    private static CancellationToken Token => ClusterLab.Token;

    [Fact]
    public async Task A_cluster_whose_data_directories_are_gone_or_damaged_is_restored_with_its_settings()
    {
        await using var lab = await BackupLab.StartAsync([]);
        await lab.BackUpAsync();
        await lab.ApplySettingsAsync(new() { ["work_mem"] = "7MB" });
        await lab.WriteAsync("CREATE TABLE orders AS SELECT 1 AS id");
        await lab.ArchiveSegmentAsync();

        // pg01 and pg02 lose every file. pg03 loses its directory global, and gets a pg_control of zeros.
        await lab.PowerOffAsync(lab.Names);
        await ProgramRunner.RunCheckedAsync(
            new("find", [lab.DataOf("pg01"), lab.DataOf("pg02"), lab.DataOf("pg03") + "/global", "-mindepth", "1", "-delete"]),
            Reason.Internal, Poll.Budget, TimeProvider.System, Token);
        await File.WriteAllBytesAsync(lab.DataOf("pg03") + "/global/pg_control", new byte[8192], Token);
        await lab.PowerOnAsync(lab.Names);
        await lab.UntilNoLeaderAsync();

        await lab.RestoreAsync("latest");

        await lab.UntilAllAsync("SELECT id || current_setting('work_mem') FROM orders", "17MB");
        await lab.CompleteAsync();
        Assert.Equal(lab.PortOf(await lab.PrimaryAsync()), await lab.WriteThroughAsync("app"));
    }

    [Fact]
    public async Task A_restore_waits_for_a_missing_library_and_renews_the_replication_role()
    {
        await using var lab = await BackupLab.StartAsync([], nodes: 2);
        var library = Path.Combine(lab.Home, "app.so");
        var original = await lab.WriteAsync("SELECT setting || '/fuzzystrmatch.so' FROM pg_config WHERE name = 'PKGLIBDIR'");
        File.Copy(original, library);
        await lab.BackUpAsync();
        await lab.WriteAsync(
            $"CREATE FUNCTION soundex(text) RETURNS text AS '{library}' LANGUAGE c; ALTER ROLE replicator VALID UNTIL '2020-01-01'");
        var target = await lab.NowAsync();
        await lab.WriteAsync("DROP FUNCTION soundex; ALTER ROLE replicator VALID UNTIL 'infinity'");
        File.Delete(library);

        Assert.Equal(Reason.RestoreFailed, (await (await lab.PlanAsync(target)).RunAsync(null, Token)).ErrorReason);
        File.Copy(original, library);
        await lab.RestoreAsync(target);

        await lab.UntilAllAsync("SELECT soundex('Ann')", "A500");
        await lab.WaitUntilSoundAsync();
    }

    [Fact]
    public async Task A_side_server_replays_a_dropped_tablespace_and_has_every_access_rule()
    {
        await using var lab = await BackupLab.StartAsync([], nodes: 1);
        var (location, rules) = (lab.NewDirectory("scratch"), Path.Combine(lab.DataOf("pg01"), "pg_hba.conf"));
        await lab.BackUpAsync();
        await lab.WriteAsync($"CREATE TABLESPACE scratch LOCATION '{location}'");
        await lab.WriteAsync("CREATE TABLE orders TABLESPACE scratch AS SELECT 1 AS id; ALTER TABLE orders SET TABLESPACE pg_default");
        await lab.WriteAsync("DROP TABLESPACE scratch");
        Directory.Delete(location);
        await File.WriteAllTextAsync(Path.Combine(lab.DataOf("pg01"), "admins"), "postgres\n", Token);
        await File.WriteAllTextAsync(
            rules, "host all +staff 127.0.7.0/24 md5 # requested by ops@example.com\nhost all \\\n @admins all scram-sha-256\n", Token);

        Assert.Equal("1", await lab.AskAtAsync(BackupLab.To("latest"), "SELECT id FROM orders"));
        Assert.False(Directory.Exists(location));
    }

    [Fact]
    public async Task A_standby_that_the_restored_server_refuses_stops_the_restore()
    {
        await using var lab = await BackupLab.StartAsync([], nodes: 2);
        await lab.BackUpAsync();
        await File.WriteAllTextAsync(Path.Combine(lab.DataOf("pg01"), "pg_hba.conf"), "host all all all scram-sha-256\n", Token);

        var report = await (await lab.PlanAsync("latest")).RunAsync(null, Token);

        Assert.Equal((OperationOutcome.RolledBack, Reason.RestoreFailed), (report.Outcome, report.ErrorReason));
    }

    [Fact]
    [Trait("Run", "soak")]
    public async Task A_cluster_on_a_copied_disk_archives_nothing_until_it_takes_the_stanza_over()
    {
        await using var original = await BackupLab.StartAsync(new() { ["backup.stanza"] = "shop" }, nodes: 1);
        await original.BackUpAsync();
        await using var copy = await BackupLab.StartAsync(
            new()
            {
                ["backup.stanza"] = "shop", ["backup.repository"] = original.Repository,
                ["backup.passphrase_file"] = original.PassphraseFile,
            },
            nodes: 1);
        await CopyDataAsync(original, copy);

        var segment = await copy.WriteAsync("CREATE TABLE of_copy (); SELECT pg_walfile_name(pg_switch_wal())");
        await Poll.UntilAsync("the copy names the original", async () => (await copy.FailedAsync("BackupNode")).Contains(
            $":{original.PortOf("pg01")}", StringComparison.Ordinal));
        await Assert.ThrowsAsync<PgClusterException>(() => copy.BackUpAsync());
        Assert.Empty(await original.Files.FindAsync(segment));

        await copy.Cluster.Backups.BackUpAsync(BackupType.Full, null, Token, takesOver: true);
        Assert.NotEmpty(await original.Files.FindAsync(segment));
    }

    /// <summary>Leaves the original powered off. Playgrounds share one system identifier, so the copy accepts the data.</summary>
    private static async Task CopyDataAsync(BackupLab original, BackupLab copy)
    {
        // The copied data must accept the copy's password for the superuser, whose oid is 10.
        var data = copy.DataOf("pg01");
        var verifier = await copy.WriteAsync("SELECT rolpassword FROM pg_authid WHERE oid = 10");
        var configuration = await File.ReadAllTextAsync(data + "/postgresql.conf", Token);
        await original.WriteAsync($"ALTER ROLE postgres PASSWORD '{verifier}'");
        await original.PowerOffAsync("pg01");
        await copy.Cluster.SuspendAsync(TimeSpan.FromMinutes(10), "a copied disk", "it@here", false, Token);
        await copy.EndPostmasterAsync("pg01", UnixSignal.Quit);
        Directory.Delete(data, recursive: true);
        await NodeFaults.CopyAsync(original.DataOf("pg01"), data);
        await File.WriteAllTextAsync(data + "/postgresql.conf", configuration, Token);
        File.Delete(data + "/postmaster.pid");
        await copy.StartByHandAsync("pg01");
        await copy.Cluster.ResumeAsync("it@here", false, Token);
        await copy.WaitUntilLedAsync();
    }
}
