using PgCluster.Engine.Nodes;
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
        await _lab["pg02"].SetAsync(new Dictionary<string, string> { ["deadlock_timeout"] = "2000ms" }, Token);
        Assert.Equal("2s", await _lab.QueryAsync("pg02", "SHOW deadlock_timeout"));
        var (file, correct, place) = await BreakAsync("pg02", "postgresql.conf", "work_mem = 64 MB");
        var postmaster = (await _lab["pg02"].ProbeAsync(Token)).PostmasterPid;
        var setting = new Dictionary<string, string> { ["hot_standby_feedback"] = "on" };

        await FailsAsync(place, () => _lab["pg02"].SetAsync(setting, Token));
        await FailsAsync(place, () => _lab["pg02"].FollowAsync(_lab.Address("pg01") with { Host = "localhost" }, Token));
        Assert.Equal(postmaster, (await _lab["pg02"].ProbeAsync(Token)).PostmasterPid);

        // postgresql.auto.conf has the value already, and the server still has to read it.
        await File.WriteAllTextAsync(file, correct, Token);
        await _lab["pg02"].SetAsync(setting, Token);
        Assert.Equal("on", await _lab.QueryAsync("pg02", "SHOW hot_standby_feedback"));
    }

    [Fact]
    [Trait("Run", "all")]
    public async Task A_standby_that_can_neither_reload_nor_restart_is_not_detached()
    {
        await _lab.StartAsync("", "pg01", "pg02");
        var (_, _, place) = await BreakAsync("pg02", "postgresql.auto.conf", "work_memm = '8MB'");

        await FailsAsync(place, () => _lab["pg02"].DetachFromUpstreamAsync(Token));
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
        await _lab.StartAsync("statement_timeout = '7min'\napp.tenant = 'it''s'\nlog_file_mode = 0640\narchive_command = 'true'", "pg01", "pg02");
        var before = await _lab.QueryAsync("pg02", Settings);
        var (file, correct, _) = await BreakAsync("pg02", "postgresql.conf", typo);

        await _lab["pg02"].DetachFromUpstreamAsync(Token);
        Assert.Equal(before, await _lab.QueryAsync("pg02", Settings));
        Assert.Equal("", await _lab.QueryAsync("pg02", "SHOW primary_conninfo"));
        Assert.Equal(2, await _lab["pg02"].PromoteAsync(Token));
        Assert.Contains(file, (await _lab["pg02"].ProbeAsync(Token)).Evidence, StringComparison.Ordinal);
        Assert.Equal($"{correct}{typo}\n", await File.ReadAllTextAsync(file, Token));

        await File.WriteAllTextAsync(file, correct + "work_mem = '64MB'\n", Token);
        await _lab.ProbeUntilAsync("pg02", s => !s.Evidence.Contains("fallback", StringComparison.Ordinal));
        await Poll.UntilAsync("the corrected file is in force", async () => await _lab.QueryAsync("pg02", "SHOW work_mem") == "64MB");
        await _lab["pg02"].StopAsync(ShutdownMode.Fast, Token);
        await _lab["pg02"].StartAsync(Token);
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
