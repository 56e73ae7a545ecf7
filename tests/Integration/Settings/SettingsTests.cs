using PgCluster.Engine.Store;
using PgCluster.Tests.Integration.Labs;
using static PgCluster.Tests.Integration.Settings.SettingsLab;

namespace PgCluster.Tests.Integration.Settings;

[Collection<SettingsCluster>]
public sealed class SettingsTests(SettingsLab lab)
{
    private static CancellationToken Token => ClusterLab.Token;

    [Fact]
    public async Task A_change_is_in_force_on_every_node_when_it_returns_and_no_client_notices()
    {
        await lab.WaitUntilSoundAsync();
        var primary = await lab.PrimaryAsync();
        await using var writers = await lab.StartWritersAsync(16);

        var change = await lab.ApplyAsync(Set(("Work_Mem", "48 mb"), ("max_connections", "260"), ("statement_timeout", "'1H'")));

        var gap = await writers.StopAsync(Token);
        Assert.Equal((0L, 0L, 0L), (gap.LostCommits, gap.DoubledCommits, gap.ClientErrors));
        Assert.Equal(["48MB", "260", "1h"],
            [.. await lab.ShowAsync("work_mem"), .. await lab.ShowAsync("max_connections"), .. await lab.ShowAsync("statement_timeout")]);
        Assert.Equal(
            [("max_connections", "260", SettingAction.Restart), ("statement_timeout", "1h", SettingAction.Reload),
                ("work_mem", "48MB", SettingAction.Reload)],
            change.Details.Where(c => c.Node == primary && c.Order == 3).Select(c => (c.Name, c.NewValue, c.Action)));
        var row = Assert.Single((await lab.Cluster.Settings.ListAsync(Token)).Settings, setting => setting.Name == "statement_timeout");
        Assert.Equal(("1h", SettingSource.Cluster, 3, false), (row.Value, row.Source, row.Nodes.Count, row.Differs));
        Assert.Empty(await lab.Cluster.Settings.CompareAsync(await lab.Cluster.Settings.ExportAsync(null, Token), Token));
        Assert.DoesNotContain("pgcluster.conf", await File.ReadAllTextAsync(lab.FileOf(primary, "postgresql.conf.before-pgcluster"), Token),
            StringComparison.Ordinal);
    }

    [Fact]
    [Trait("Run", "soak")]
    public async Task Limits_go_up_and_down_and_memory_and_libraries_change_under_sixteen_writers()
    {
        await lab.WaitUntilSoundAsync();
        var primary = await lab.PrimaryAsync();
        await using var writers = await lab.StartWritersAsync(16);

        var up = await lab.ApplyAsync(Set(("max_connections", "400")));
        Assert.Equal(["400"], await lab.ShowAsync("max_connections"));
        var down = await lab.ApplyAsync(Set(("max_connections", null)));
        Assert.Equal(["200"], await lab.ShowAsync("max_connections"));
        await lab.ApplyAsync(Set(("shared_buffers", "48MB")));
        await lab.ApplyAsync(Set(("shared_preload_libraries", "pg_stat_statements, auto_explain"), ("pg_stat_statements.max", "2000")));

        var gap = await writers.StopAsync(Token);
        Assert.Equal((0L, 0L, 0L), (gap.LostCommits, gap.DoubledCommits, gap.ClientErrors));
        Assert.Equal((primary, primary), (Restarts(up.Plan)[^1], Restarts(down.Plan)[0]));
        Assert.Equal(["48MB", "2000"], [.. await lab.ShowAsync("shared_buffers"), .. await lab.ShowAsync("pg_stat_statements.max")]);
        Assert.Empty(await lab.Cluster.Settings.CompareAsync(null, Token));
        Assert.True((await lab.PlanAsync(Set(("shared_buffers", "48 MB")))).Plan.HasNothingToDo);
    }

    [Fact]
    [Trait("Run", "all")]
    public async Task A_library_that_was_uninstalled_can_be_removed_from_the_preloaded_ones()
    {
        await lab.WaitUntilSoundAsync();
        var library = Path.Combine(Path.GetTempPath(), $"pgcluster-{Guid.NewGuid():n}.so");
        var libraries = await lab.AskAsync(await lab.PrimaryAsync(), "SELECT setting FROM pg_config WHERE name = 'PKGLIBDIR'");
        File.Copy(Path.Combine(libraries, "auto_explain.so"), library);
        var before = await lab.ShowAsync("shared_preload_libraries");
        await lab.ApplyAsync(Set(("shared_preload_libraries", library)));
        File.Delete(library);

        var unrelated = await lab.PlanAsync(Set(("shared_buffers", "40MB")));
        await lab.ApplyAsync(Set(("shared_preload_libraries", before[0])));

        Assert.Contains(unrelated.Plan.Checks, check => check is { Name: "ServerCanStart", Status: CheckStatus.Failed });
        Assert.Equal(before, await lab.ShowAsync("shared_preload_libraries"));
    }

    [Theory]
    [InlineData("work_mme", "4MB", "did you mean work_mem?")]
    [InlineData("session_preload_libraries", "missing", "a login fails")]
    [InlineData("local_preload_libraries", "missing", "a login fails")]
    public Task A_mistake_is_refused(string name, string value, string cause) => AssertRefusedAsync(Set((name, value)), cause);

    [Theory]
    [Trait("Run", "all")]
    [InlineData("max_connections", "999999999", "outside the valid range")]
    [InlineData("work_mem", "much", "invalid value")]
    [InlineData("shared_preload_libraries", "missing", "could not access file")]
    [InlineData("ssl", "on", "could not load server certificate")]
    [InlineData("wal_level", "minimal", "replication needs at least replica")]
    [InlineData("superuser_reserved_connections", "1000", "must be less than max_connections")]
    [InlineData("shared_buffers", "4TB", "MB of memory")]
    [InlineData("huge_pages", "on", "MB of huge pages")]
    [InlineData("max_replication_slots", "1", "replication slots")]
    [InlineData("unix_socket_directories", "/missing", "cannot create a socket")]
    [InlineData("listen_addresses", "127.0.0.9", "would not be reachable")]
    [InlineData("primary_conninfo", "host=x", "the agent manages it")]
    public Task Every_mistake_that_stops_a_server_is_refused(string name, string value, string cause) =>
        AssertRefusedAsync(Set((name, value)), cause);

    [Fact]
    [Trait("Run", "all")]
    public async Task Values_that_fail_only_with_the_real_data_are_refused()
    {
        await lab.WaitUntilSoundAsync();
        var primary = await lab.PrimaryAsync();
        await lab.ApplyAsync(Set(("wal_level", "logical"), ("max_prepared_transactions", "2")));
        await lab.AskAsync(primary, "SELECT pg_create_logical_replication_slot('changes', 'pgoutput')::text");
        await lab.AskAsync(primary, "BEGIN; PREPARE TRANSACTION 'open'");

        await AssertRefusedAsync(Set(("wal_level", "replica")), "logical replication slots");
        await AssertRefusedAsync(Set(("max_prepared_transactions", null)), "1 prepared transactions");

        await lab.AskAsync(primary, "ROLLBACK PREPARED 'open'");
        await lab.AskAsync(primary, "SELECT pg_drop_replication_slot('changes')::text");
    }

    [Fact]
    [Trait("Run", "all")]
    public async Task Overrides_node_values_and_edits_are_reported()
    {
        await lab.WaitUntilSoundAsync();
        await lab.ApplyAsync(Set(("temp_buffers", "9MB")));
        await lab.ApplyAsync(Set(("temp_buffers", "10MB")) with { Nodes = ["PG03"] });
        var change = await lab.ApplyAsync(Set(("temp_buffers", "11MB")));
        Assert.Equal(["pg03"], change.Details.Where(c => c.OverruledBy == SettingSource.Node).Select(c => c.Node));
        Assert.Equal(["11MB", "10MB"], await lab.ShowAsync("temp_buffers"));

        await lab.AskAsync("pg02", "ALTER SYSTEM SET temp_buffers = '12MB'");
        await AssertRefusedAsync(Set(("temp_buffers", "13MB")), "ALTER SYSTEM RESET temp_buffers on pg02");
        Assert.Equal([("temp_buffers", "pg02", "11MB", "12MB")], await DriftAsync());
        await lab.AskAsync("pg02", "ALTER SYSTEM RESET temp_buffers");

        var file = lab.FileOf("pg01", "pgcluster.conf");
        await File.AppendAllTextAsync(file, "temp_buffers = 14MB\n", Token);
        Assert.Equal([("temp_buffers", "pg01", "11MB", "14MB")], await DriftAsync());
        await Fixtures.Poll.UntilAsync(
            "the agent reports the edit", async () => (await lab.Peers.Node("pg01").GetStatusAsync(Token)).Settings!.EditedFiles.Count > 0);
        await lab.ApplyAsync(Set(("temp_buffers", "11MB")));
        Assert.Empty(await DriftAsync());
        Assert.Contains("14MB", await File.ReadAllTextAsync(file + ".before-pgcluster", Token), StringComparison.Ordinal);

        async Task<(string, string, string, string)[]> DriftAsync() =>
            [.. (await lab.Cluster.Settings.CompareAsync(null, Token)).Select(d => (d.Name, d.Node, d.Expected, d.Actual))];
    }

    [Fact]
    [Trait("Run", "all")]
    public async Task A_secret_reaches_the_servers_and_neither_the_history_nor_a_file_nor_a_log()
    {
        const string Command = "PGPASSWORD=hunter2 true 'it''s' \\ # %p";
        await lab.WaitUntilSoundAsync();
        await lab.ApplyAsync(Set(("archive_cleanup_command", Command)));
        var exported = await lab.Cluster.Settings.ExportAsync(null, Token);
        await lab.ApplyAsync(new() { FileText = "work_mem = 5MB\n" + exported.Replace("\nwork_mem", "\n#", StringComparison.Ordinal) });

        Assert.Equal([Command], await lab.ShowAsync("archive_cleanup_command"));
        string[] texts =
        [
            exported, await lab.Cluster.Settings.ExportAsync(await lab.RevisionAsync(), Token),
            .. (await lab.Store.ListAsync("/", Token)).Entries.Where(entry => entry.Key != StoreKeys.Settings).Select(entry => entry.Value),
            .. lab.Info.Processes.Where(p => p.Name.StartsWith("agent", StringComparison.Ordinal)).Select(p => File.ReadAllText(p.LogFile)),
        ];
        Assert.DoesNotContain(texts, text => text.Contains("hunter2", StringComparison.Ordinal));
        await lab.ApplyAsync(Set(("archive_cleanup_command", null)));
    }

    [Fact]
    [Trait("Run", "all")]
    public async Task The_nodes_keep_their_settings_when_etcd_goes_back_and_the_next_change_imports_them()
    {
        await lab.WaitUntilSoundAsync();
        await lab.ApplyAsync(Set(("geqo_threshold", "13")));
        var backup = (await lab.Store.GetAsync(StoreKeys.Settings, Token))!.Value;
        await lab.ApplyAsync(Set(("geqo_threshold", "14")));

        await lab.Store.PutAsync(StoreKeys.Settings, backup, null, Token);

        await Fixtures.Poll.UntilAsync(
            "the agent notices", async () => (await lab.Peers.Node("pg01").GetStatusAsync(Token)).Settings!.Error is not null);
        await lab.ApplyAsync(Set(("geqo_effort", "6")));
        Assert.Equal(["14", "6"], [.. await lab.ShowAsync("geqo_threshold"), .. await lab.ShowAsync("geqo_effort")]);
        Assert.Empty(await lab.Cluster.Settings.CompareAsync(null, Token));
    }

    [Theory]
    [Trait("Run", "all")]
    [InlineData("logging_collector", "on", "log_directory", "/missing/log", "cannot write to /missing/log")]
    [InlineData("logging_collector", "on", "log_directory", "PG_VERSION", "cannot write to")]
    [InlineData("logging_collector", "on", "log_filename", "missing/server.log", "cannot write to")]
    [InlineData("shared_preload_libraries", "pg_stat_statements", "pg_stat_statements.trak", "all", "pg_stat_statements.trak")]
    public Task A_mistake_that_depends_on_another_setting_is_refused(string other, string its, string name, string value, string cause) =>
        AssertRefusedAsync(Set((other, its), (name, value)), cause);

    private async Task AssertRefusedAsync(SettingsRequest request, string cause)
    {
        await lab.WaitUntilSoundAsync();
        var before = await lab.Store.GetAsync(StoreKeys.Settings, Token);

        Assert.Contains(cause, await lab.RefusalAsync(request), StringComparison.Ordinal);

        Assert.Equal(before, await lab.Store.GetAsync(StoreKeys.Settings, Token));
        Assert.Empty(lab.Names.SelectMany(node => Directory.GetFiles(lab.FileOf(node, ""), "*trial*")));
    }
}
