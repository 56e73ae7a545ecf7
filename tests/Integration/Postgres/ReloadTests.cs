using PgCluster.Engine.Cluster;
using PgCluster.Tests.Integration.Fixtures;

namespace PgCluster.Tests.Integration.Postgres;

public sealed class ReloadTests : IAsyncDisposable
{
    private readonly StreamingLab _lab = new();

    private static CancellationToken Token => StreamingLab.Token;

    public ValueTask DisposeAsync() => _lab.DisposeAsync();

    [Fact]
    public async Task An_ignored_reload_is_an_error_that_names_file_and_line()
    {
        await _lab.StartAsync("", "pg01", "pg02");
        await _lab["pg02"].Settings.SetAsync(new Dictionary<string, string> { ["hot_standby_feedback"] = "true" }, Token);
        Assert.Equal("on", await _lab.QueryAsync("pg02", "SHOW hot_standby_feedback"));
        var (file, correct, place) = await BreakAsync("pg02", "postgresql.conf", "work_mem = 64 MB");
        var postmaster = (await _lab["pg02"].ProbeAsync(Token)).PostmasterPid;
        var setting = new Dictionary<string, string> { ["hot_standby_feedback"] = "off" };

        await FailsAsync(place, () => _lab["pg02"].Settings.SetAsync(setting, Token));
        await FailsAsync(place, () => _lab["pg02"].Replication.FollowAsync(_lab.Address("pg01") with { Host = "localhost" }, Token));
        Assert.Equal(postmaster, (await _lab["pg02"].ProbeAsync(Token)).PostmasterPid);

        // postgresql.auto.conf has the value already, and the server still has to read it.
        await File.WriteAllTextAsync(file, correct, Token);
        await _lab["pg02"].Settings.SetAsync(setting, Token);
        Assert.Equal("off", await _lab.QueryAsync("pg02", "SHOW hot_standby_feedback"));
    }

    [Fact]
    public async Task A_setting_that_the_agent_does_not_manage_is_refused_and_nothing_is_written()
    {
        await _lab.StartAsync("", "pg01");
        var file = Path.Combine(_lab.Options("pg01").DataDirectory, "postgresql.auto.conf");
        var before = await File.ReadAllTextAsync(file, Token);
        var settings = new Dictionary<string, string> { ["hot_standby_feedback"] = "on", ["work_mem"] = "8MB" };

        await FailsAsync("does not manage the setting work_mem", () => _lab["pg01"].Settings.SetAsync(settings, Token));
        Assert.Equal(before, await File.ReadAllTextAsync(file, Token));
    }

    [Fact]
    [Trait("Run", "all")]
    public async Task A_standby_that_can_neither_reload_nor_restart_is_not_detached()
    {
        await _lab.StartAsync("", "pg01", "pg02");
        var (_, _, place) = await BreakAsync("pg02", "postgresql.auto.conf", "work_memm = '8MB'");

        await FailsAsync(place, () => _lab["pg02"].Replication.DetachFromUpstreamAsync(Token));
        Assert.Equal(NodeState.Running, (await _lab["pg02"].ProbeAsync(Token)).State);
    }

    [Theory]
    [Trait("Run", "all")]
    [InlineData("work_mem = 64 MB")]
    [InlineData("work_memm = '8MB'")]
    public async Task A_standby_with_a_broken_file_is_detached_and_promoted_with_the_settings_in_force(string typo)
    {
        const string Settings = """
            SELECT string_agg(name || '=' || setting, E'\n' ORDER BY name) || current_setting('app.tenant') FROM pg_settings
            WHERE name NOT IN ('config_file', 'primary_conninfo')
            """;
        await _lab.StartAsync(
            "statement_timeout = '7min'\napp.tenant = 'it''s'\nlog_file_mode = 0640\narchive_command = 'true'", "pg01", "pg02");
        var before = await _lab.QueryAsync("pg02", Settings);
        var (file, correct, _) = await BreakAsync("pg02", "postgresql.conf", typo);

        await _lab["pg02"].Replication.DetachFromUpstreamAsync(Token);
        Assert.Equal(before, await _lab.QueryAsync("pg02", Settings));
        Assert.Equal("", await _lab.QueryAsync("pg02", "SHOW primary_conninfo"));
        Assert.Equal(2, await _lab["pg02"].Replication.PromoteAsync(Token));
        Assert.Contains(file, (await _lab["pg02"].ProbeAsync(Token)).Evidence, StringComparison.Ordinal);
        Assert.Equal($"{correct}{typo}\n", await File.ReadAllTextAsync(file, Token));

        await File.WriteAllTextAsync(file, correct + "work_mem = '64MB'\n", Token);
        await _lab.ProbeUntilAsync("pg02", s => !s.Evidence.Contains("fallback", StringComparison.Ordinal));
        await Poll.UntilAsync("the corrected file is in force", async () => await _lab.QueryAsync("pg02", "SHOW work_mem") == "64MB");
        await _lab["pg02"].Process.StopAsync(ShutdownMode.Fast, Token);
        await _lab["pg02"].Process.StartAsync(Token);
        Assert.Equal(file, await _lab.QueryAsync("pg02", "SHOW config_file"));
    }

    private static async Task FailsAsync(string place, Func<Task> call) =>
        Assert.Contains(place, (await Assert.ThrowsAsync<PgClusterException>(call)).Message, StringComparison.Ordinal);

    private async Task<(string File, string Correct, string Place)> BreakAsync(string node, string name, string line)
    {
        var file = Path.Combine(_lab.Options(node).DataDirectory, name);
        var correct = await File.ReadAllTextAsync(file, Token);
        await File.AppendAllTextAsync(file, line + "\n", Token);
        return (file, correct, $"{file} line {correct.Count(c => c == '\n') + 1}:");
    }
}
