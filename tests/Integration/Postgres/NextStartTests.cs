using System.Runtime.Versioning;
using PgCluster.Adapters.Postgres;
using PgCluster.Adapters.Process;
using PgCluster.Engine.Cluster;
using PgCluster.Engine.Replication;
using PgCluster.Tests.Integration.Fixtures;

namespace PgCluster.Tests.Integration.Postgres;

/// <summary>What the agent knows about a start that has not happened yet.</summary>
[SupportedOSPlatform("linux")]
public sealed class NextStartTests : IAsyncDisposable
{
    private const UnixFileMode Private = UnixFileMode.UserRead | UnixFileMode.UserWrite;

    private readonly PostgresLab _lab = new();

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public ValueTask DisposeAsync() => _lab.DisposeAsync();

    [Fact]
    public async Task The_agents_command_line_is_compared_with_the_running_server()
    {
        var options = await _lab.CreatePrimaryAsync("pg01");
        var (data, config) = (options.DataDirectory, Path.Combine(_lab.Root, "main.conf"));
        File.Move(Path.Combine(data, "postgresql.conf"), config);
        await File.AppendAllTextAsync(config, $"hba_file = '{data}/pg_hba.conf'\n", Token);
        var start = new ProgramCommand(
            Path.Combine(PostgresBinaries.Find(null), "pg_ctl"),
            [
                "start", "-w", "-D", data, "-l", options.LogFile, "-o",
                $"-c config_file={config} -c max_connections=33 -c shared_buffers=16MB"
            ])
        {
            Account = PostgresLab.Account,
            WorkingDirectory = "/",
        };
        await ProgramRunner.RunCheckedAsync(start, Reason.PlaygroundFailed, Poll.Budget, TimeProvider.System, Token);

        var found = await TryAsync(options);
        Assert.Equal((0, null), (found.Obstacles.Count, found.Unread));
        Assert.StartsWith(
            "max_connections is set on the postmaster's command line", Assert.Single(found.Differences), StringComparison.Ordinal);

        await AssertObstacleAsync(options with { ConfigFile = config + ".missing" }, "main.conf.missing");
        await AssertObstacleAsync(
            options with { LogFile = Path.Combine(_lab.Root, "missing", "server.log") }, "cannot write to the log file");
        await AssertObstacleAsync(options with { BinDirectory = _lab.Root }, "postgres.bin_directory");
        await File.AppendAllTextAsync(config, $"data_directory = '{_lab.Root}'\n", Token);
        await AssertObstacleAsync(options, $"data_directory would be {_lab.Root}");
        await File.AppendAllTextAsync(config, "port = 1\n", Token);
        await AssertObstacleAsync(options, "port = 1,");

        async Task<NextStart> TryAsync(LocalPostgresOptions changed) => (await _lab.Open(changed).Setup.SurveyAsync([], Token)).NextStart!;

        async Task AssertObstacleAsync(LocalPostgresOptions changed, string text) =>
            Assert.Contains(text, Assert.Single((await TryAsync(changed)).Obstacles), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_locked_file_is_accessible_and_one_without_permissions_is_not()
    {
        var data = (await _lab.CreatePrimaryAsync("pg01")).DataDirectory;
        var owner = OsAccount.ToActAs(data);
        await using var locked = NewFile.Create(Path.Combine(data, "locked"), Private);
        await using var closed = NewFile.Create(Path.Combine(data, "closed"), UnixFileMode.None);
        owner?.Own(locked.Name);

        Assert.All([FileAccess.Read, FileAccess.Write], access => Assert.Equal([closed.Name], InaccessibleFiles.Find(data, owner, access)));
    }

    [Fact]
    public async Task The_files_that_the_next_start_needs_are_checked()
    {
        var options = await _lab.CreatePrimaryAsync("pg01");
        var server = _lab.Open(options);
        await server.Process.StartAsync(Token);
        Assert.Empty(await ObstaclesAsync("shared_preload_libraries = 'auto_explain, \"$libdir/pg_stat_statements\", pg_prewarm.so'"));

        File.SetUnixFileMode(options.DataDirectory, Private | UnixFileMode.UserExecute | UnixFileMode.OtherExecute);
        var obstacles = await ObstaclesAsync(
            "unix_socket_directories = '/missing'", "ssl = on", $"ssl_key_file = '{PostgresBinaries.Find(null)}/psql'",
            "shared_preload_libraries = 'auto_explain, \"pg_prewarm,plpgsql\"'", "session_preload_libraries = absent");

        string[] expected = ["mode 0700", "/missing", "server.crt", "mode 0600", "pg_prewarm,plpgsql", "absent"];
        Assert.Equal(expected, obstacles.Select(text => expected.Last(word => text.Contains(word, StringComparison.Ordinal))));

        async Task<IReadOnlyList<string>> ObstaclesAsync(params string[] lines)
        {
            await File.AppendAllLinesAsync(Path.Combine(options.DataDirectory, "postgresql.conf"), lines, Token);
            var start = (await server.Setup.SurveyAsync([], Token)).NextStart!;
            Assert.Null(start.Unread);
            return start.Obstacles;
        }
    }

    [Fact]
    public async Task A_new_node_that_would_listen_on_localhost_only_gets_no_base_backup()
    {
        var primary = await _lab.CreatePrimaryAsync("pg01");
        await _lab.Open(primary).Process.StartAsync(Token);
        var config = Path.Combine(_lab.Root, "packaged.conf");
        DurableFile.Write(config, $"port = {primary.Port}\n", Private, PostgresLab.Account);
        var added = _lab.Open(primary with { Host = "127.0.0.2", DataDirectory = Path.Combine(_lab.Root, "added"), ConfigFile = config });

        Assert.True(await PlanAsync() is { Method: RejoinMethod.Impossible } plan
            && plan.Why.Contains("listen_addresses", StringComparison.Ordinal));
        Assert.Contains("listen_addresses is 'localhost'", (await added.ProbeAsync(Token)).CopyObstacle, StringComparison.Ordinal);

        await File.AppendAllTextAsync(config, "listen_addresses = '127.0.0.2'\n", Token);
        Assert.Null((await added.ProbeAsync(Token)).CopyObstacle);
        Assert.Equal(RejoinMethod.Clone, (await PlanAsync()).Method);

        File.Delete(Path.Combine(primary.DataDirectory, "postgresql.conf"));
        added = _lab.Open(primary with { DataDirectory = Path.Combine(_lab.Root, "added") });
        Assert.Contains("has no postgresql.conf", (await PlanAsync()).Why, StringComparison.Ordinal);

        async Task<RejoinPlan> PlanAsync() =>
            RejoinRule.Decide(
                await added.StandbySource.InspectAsync(new UpstreamAddress("pg01", primary.Host, primary.Port), Token),
                new RejoinOptions());
    }

    [Fact]
    public async Task A_program_that_was_replaced_on_disk_is_pending_until_a_restart()
    {
        // Not in the lab's folder, whose file system may forbid programs.
        var bin = Directory.CreateTempSubdirectory("pgc-bin-");
        try
        {
            bin.UnixFileMode |= UnixFileMode.OtherRead | UnixFileMode.OtherExecute;
            Install();
            var server = _lab.Open(await _lab.CreatePrimaryAsync("pg01") with { BinDirectory = bin.FullName });
            await server.Process.StartAsync(Token);
            Assert.Empty((await server.ProbeAsync(Token)).PendingSettings);

            Install();
            var status = await PostgresLab.ProbeUntilAsync(server, s => s.PendingSettings is [{ NewValue: not null }]);
            Assert.Equal(
                new PendingSetting(PendingSetting.Program, status.ServerVersion!, status.ServerVersion), status.PendingSettings[0]);

            await server.Process.StopAsync(ShutdownMode.Fast, Token);
            await server.Process.StartAsync(Token);
            Assert.Empty((await server.ProbeAsync(Token)).PendingSettings);
        }
        finally
        {
            bin.Delete(recursive: true);
        }

        void Install()
        {
            File.Copy(Path.Combine(PostgresBinaries.Find(null), "postgres"), Path.Combine(bin.FullName, "new"));
            File.Move(Path.Combine(bin.FullName, "new"), Path.Combine(bin.FullName, "postgres"), overwrite: true);
        }
    }
}
