using PgCluster.Tests.Integration.Labs;

namespace PgCluster.Tests.Integration.Settings;

[Trait("Run", "all")]
public sealed class ImportTests(SettingsLab lab) : IClassFixture<SettingsLab>
{
    private static CancellationToken Token => ClusterLab.Token;

    [Fact]
    public async Task A_tuning_tools_output_raises_one_limit_and_lowers_another_under_writers()
    {
        var file = await lab.Cluster.Settings.ExportAsync(null, Token)
            + "# CPUs num: 4\nmax_connections = 300\nmax_worker_processes = 4\nlogging_collector = on\ntcp_keepalives_idle = 300\n";
        await using var writers = await lab.StartWritersAsync(4);

        var change = await lab.ApplyAsync(new() { FileText = file });

        var gap = await writers.StopAsync(Token);
        Assert.Equal((0L, 0L), (gap.LostCommits, gap.ClientErrors));
        Assert.Equal(["300", "4"], [.. await lab.ShowAsync("max_connections"), .. await lab.ShowAsync("max_worker_processes")]);
        Assert.Contains(change.Details, detail => detail is { Name: "tcp_keepalives_idle", NewValue: "300" });
        Assert.Empty(await lab.Cluster.Settings.CompareAsync(file, Token));
        Assert.True((await lab.PlanAsync(new() { FileText = file })).Plan.HasNothingToDo);
    }

    [Fact]
    public async Task A_whole_postgresql_conf_is_merged_without_the_lines_of_its_host()
    {
        await lab.ApplyAsync(SettingsLab.Set(("geqo_effort", "7")));
        var file = await File.ReadAllTextAsync(lab.FileOf("pg02", "postgresql.conf"), Token) + "work_mem = 9MB\n";
        Assert.Contains("-Merge", await lab.RefusalAsync(new() { FileText = file }), StringComparison.Ordinal);

        var change = await lab.ApplyAsync(new() { FileText = file, Merge = true });

        Assert.Equal(["7", "9MB"], [.. await lab.ShowAsync("geqo_effort"), .. await lab.ShowAsync("work_mem")]);
        Assert.Contains(
            "listen_addresses, port", change.Plan.Checks.Single(c => c.Name == "SettingsFile").Evidence, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_first_change_of_the_user_name_maps_imports_the_lines_of_the_primary()
    {
        var primary = await lab.PrimaryAsync();
        var standby = lab.Names.First(node => node != primary);
        await File.AppendAllTextAsync(lab.FileOf(primary, "pg_ident.conf"), "cert \"Ann Lee\" app\r\n", Token);
        await File.AppendAllTextAsync(lab.FileOf(standby, "pg_ident.conf"), "os only_here app\n", Token);

        var change = await lab.ApplyAsync(new() { AddUserMaps = ["os bob app"] });

        var written = await File.ReadAllTextAsync(lab.FileOf(standby, "pg_ident.conf"), Token);
        Assert.EndsWith("\ncert \"Ann Lee\" app\nos bob app\n", written, StringComparison.Ordinal);
        Assert.Contains("only_here", change.Plan.Checks.Single(c => c.Name == "UserMaps").Evidence, StringComparison.Ordinal);
        Assert.True(File.Exists(lab.FileOf(standby, "pg_ident.conf.before-pgcluster")));
    }

    [Fact]
    public async Task An_earlier_revision_is_refused_only_if_its_secret_has_changed()
    {
        await lab.ApplyAsync(SettingsLab.Set(("recovery_end_command", "TOKEN=x true")));
        var first = await lab.RevisionAsync();
        await lab.ApplyAsync(SettingsLab.Set(("app.pepper", "unrecognized")));
        await lab.ApplyAsync(await ReturnAsync());
        await lab.ApplyAsync(SettingsLab.Set(("recovery_end_command", "TOKEN=x false")));

        Assert.Contains("no longer stored", await lab.RefusalAsync(await ReturnAsync()), StringComparison.Ordinal);
        var history = string.Concat((await lab.Store.ListAsync("/history/", Token)).Entries.Select(entry => entry.Value));
        Assert.Contains("app.pepper", history, StringComparison.Ordinal);
        Assert.DoesNotContain("unrecognized", history, StringComparison.Ordinal);

        async Task<SettingsRequest> ReturnAsync() => new() { FileText = await lab.Cluster.Settings.ExportAsync(first, Token) };
    }
}
