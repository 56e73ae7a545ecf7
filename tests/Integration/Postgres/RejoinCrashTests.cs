using System.Diagnostics;
using System.Globalization;
using Microsoft.Extensions.Logging.Abstractions;
using PgCluster.Adapters.Postgres;
using PgCluster.Adapters.Process;
using PgCluster.Engine.Cluster;
using PgCluster.Engine.Replication;

namespace PgCluster.Tests.Integration.Postgres;

public sealed class RejoinCrashTests : IAsyncDisposable
{
    private const string HelperVariable = "PGCLUSTER_TEST_REJOIN";

    // Without the agent's mark and without TCP, because the configuration may be the source's at that moment.
    private const string StartServer = "env -u PGCLUSTER_REJOIN $(dirname REAL)/pg_ctl start -D DATA -l DATA/intruder.log "
        + "-o '-c listen_addresses= -c unix_socket_directories=DATA'";

    private readonly StreamingLab _lab = new();

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private string Data => _lab.Options("pg01").DataDirectory;

    public ValueTask DisposeAsync() => _lab.DisposeAsync();

    /// <summary>Each script stands for a program and a moment at which it, and the agent with it, died.</summary>
    [Theory]
    [InlineData(
        "before recovery", "postgres", "case \"$*\" in *--single*) exit 1;; esac; exec REAL \"$@\"", "Recovering", Traits = ["Run", "all"])]
    [InlineData(
        "in recovery", "postgres",
        "case \"$*\" in *--single*) REAL \"$@\" & while [ ! -s DATA/postmaster.pid ]; do :; done; kill -9 $!; exit 1;; esac; "
            + "exec REAL \"$@\"",
        "Recovering", Traits = ["Run", "all"])]
    [InlineData(
        "after recovery", "postgres", "REAL \"$@\" || exit 1; case \"$*\" in *--single*) exit 1;; esac", "Recovering",
        Traits = ["Run", "all"])]
    [InlineData("before rewinding", "pg_rewind", "exit 1", "Rewinding", Traits = ["Run", "all"])]
    [InlineData(
        "in the middle of it", "pg_rewind",
        "REAL \"$@\" & until grep -q 'port = PORT' DATA/postgresql.conf; do kill -0 $! || exit 1; done; kill -9 $!; exit 1", "Rewinding")]
    [InlineData("when it was done and nobody knew", "pg_rewind", "REAL \"$@\"; exit 1", "Rewinding", Traits = ["Run", "all"])]
    public async Task A_rewind_that_was_cut_short_is_never_started_and_can_be_repeated(
        string when, string program, string script, string phase)
    {
        await _lab.StartAsync("", "pg01", "pg02");
        await _lab.GiveOwnConfigurationAsync("pg01", Data);
        await _lab.DivergeAsync();
        await _lab["pg01"].Process.KillAsync(Token);
        var ownFiles = StreamingLab.OwnFiles(Data);
        var broken = _lab.Reopen("pg01", options => options with { BinDirectory = WithScript(program, script) });

        // A recovery that is done is not done again.
        for (var i = 0; i < (when == "after recovery" ? 1 : 2); i++)
        {
            await Assert.ThrowsAsync<PgClusterException>(() => broken.StandbySource.RewindAsync(_lab.Address("pg02"), false, Token));
            Assert.Equal(phase, new RewindWork(Data).Phase.ToString());
            var refused = await Assert.ThrowsAsync<PgClusterException>(() => _lab["pg01"].Process.StartAsync(Token));
            Assert.Contains("rewind", refused.Message, StringComparison.Ordinal);
            await Assert.ThrowsAsync<PgClusterException>(() => _lab["pg01"].Replication.FollowAsync(_lab.Address("pg02"), Token));
            await _lab.QueryAsync("pg02", "UPDATE t SET id = id + 1");
        }

        var plan = RejoinRule.Decide(await _lab["pg01"].StandbySource.InspectAsync(_lab.Address("pg02"), Token), new RejoinOptions());
        Assert.True(plan.Method == RejoinMethod.Rewind, $"{when}: {plan}");
        await _lab["pg01"].StandbySource.RewindAsync(_lab.Address("pg02"), false, Token);
        Assert.Equal(ownFiles, StreamingLab.OwnFiles(Data));
        await _lab["pg01"].Process.StartAsync(Token);
        await _lab.CatchesUpAsync("pg01", "pg02", StreamingLab.Content);
        await AgreesInEveryTableAsync();
    }

    [Theory]
    [Trait("Run", "all")]
    [InlineData(StartServer)]
    [InlineData(StartServer + "; $(dirname REAL)/pg_ctl stop -D DATA -m immediate")]
    public async Task A_rewind_during_which_another_program_started_the_server_is_replaced_by_a_base_backup(string intrusion)
    {
        await _lab.StartAsync("", "pg01", "pg02");
        await _lab.DivergeAsync();
        await _lab["pg01"].Process.KillAsync(Token);
        var disturbed = _lab.Reopen(
            "pg01", options => options with { BinDirectory = WithScript("pg_rewind", $"REAL \"$@\" && {intrusion}") });

        foreach (var server in new[] { disturbed, _lab["pg01"] })
        {
            var refused = await Assert.ThrowsAsync<PgClusterException>(
                () => server.StandbySource.RewindAsync(_lab.Address("pg02"), false, Token));
            Assert.Contains("during the rewind", refused.Message, StringComparison.Ordinal);
            Assert.Empty(DataDirectoryProcesses.FindAll(Data));
        }

        await _lab["pg01"].StandbySource.CloneAsync(_lab.Address("pg02"), false, null, Token);
        await _lab.CatchesUpAsync("pg01", "pg02", StreamingLab.Content);
    }

    [Fact]
    [Trait("Run", "all")]
    public async Task A_server_that_another_program_started_during_a_base_backup_is_killed_before_its_files_are_replaced()
    {
        await _lab.StartAsync("", "pg01", "pg02");
        await _lab.DivergeAsync();
        await _lab["pg01"].Process.KillAsync(Token);
        var pidFile = Path.Combine(_lab.Root, "intruder");
        var script = $"REAL \"$@\" && {StartServer} && head -1 DATA/postmaster.pid >{pidFile}";
        var disturbed = _lab.Reopen("pg01", options => options with { BinDirectory = WithScript("pg_basebackup", script) });

        await disturbed.StandbySource.CloneAsync(_lab.Address("pg02"), false, async token =>
        {
            var intruder = int.Parse(await File.ReadAllTextAsync(pidFile, token), CultureInfo.InvariantCulture);
            Assert.True(ProcessStat.Read(intruder) is null or { IsZombie: true });
            await _lab["pg01"].Process.StartAsync(token);
        }, Token);

        await _lab.CatchesUpAsync("pg01", "pg02", StreamingLab.Content);
    }

    [Fact]
    [Trait("Run", "all")]
    public async Task A_half_rewound_node_is_reinitialized_with_its_own_configuration()
    {
        await _lab.StartAsync("", "pg01", "pg02");
        await _lab.GiveOwnConfigurationAsync("pg01", Data);
        await _lab.DivergeAsync();
        await _lab["pg01"].Process.KillAsync(Token);
        var ownFiles = StreamingLab.OwnFiles(Data);
        var broken = _lab.Reopen("pg01", options => options with { BinDirectory = WithScript("pg_rewind", "REAL \"$@\"; exit 1") });
        await Assert.ThrowsAsync<PgClusterException>(() => broken.StandbySource.RewindAsync(_lab.Address("pg02"), false, Token));
        Assert.NotEqual(ownFiles, StreamingLab.OwnFiles(Data));
        Assert.Equal(
            RejoinMethod.Clone,
            RejoinRule.Decide(
                await _lab["pg01"].StandbySource.InspectAsync(_lab.Address("pg02"), Token),
                new RejoinOptions { AllowRewind = false }).Method);

        await _lab["pg01"].StandbySource.CloneAsync(_lab.Address("pg02"), false, null, Token);

        Assert.Equal(ownFiles, StreamingLab.OwnFiles(Data));
        await _lab.CatchesUpAsync("pg01", "pg02", StreamingLab.Content);
        Assert.Equal([Data], Directory.GetDirectories(_lab.Root, "pg01*"));
    }

    [Fact]
    [Trait("Run", "all")]
    public async Task A_rewind_is_not_repeated_against_a_server_that_gave_up_what_the_first_one_copied()
    {
        await _lab.StartAsync("", "pg01", "pg02", "pg03");
        await _lab["pg03"].Replication.DetachFromUpstreamAsync(Token);
        await _lab.DivergeAsync();
        await _lab["pg01"].Process.KillAsync(Token);
        var broken = _lab.Reopen("pg01", options => options with { BinDirectory = WithScript("pg_rewind", "REAL \"$@\"; exit 1") });
        await Assert.ThrowsAsync<PgClusterException>(() => broken.StandbySource.RewindAsync(_lab.Address("pg02"), false, Token));

        await _lab["pg02"].Process.KillAsync(Token);
        await _lab["pg03"].Replication.PromoteAsync(Token);
        var refused = await Assert.ThrowsAsync<PgClusterException>(
            () => _lab["pg01"].StandbySource.RewindAsync(_lab.Address("pg03"), false, Token));
        Assert.Contains("reinitialize the node", refused.Message, StringComparison.Ordinal);
        await _lab["pg01"].StandbySource.CloneAsync(_lab.Address("pg03"), false, null, Token);
        await _lab.StreamsAsync("pg01");
    }

    [Fact]
    [Trait("Run", "all")]
    public async Task Cleanup_removes_an_unfinished_base_backup_and_preserves_kept_directories()
    {
        await _lab.StartAsync("", "pg01", "pg02");
        await _lab.QueryAsync("pg01", "CREATE TABLE t AS SELECT generate_series(1, 1000) AS id");
        await _lab["pg02"].Process.StopAsync(ShutdownMode.Fast, Token);
        var data = _lab.Options("pg02").DataDirectory;

        // Died while copying, with the copying still under way; and a kept one.
        Directory.CreateDirectory(data + ".pgcluster-clone/data/base");
        await File.WriteAllTextAsync(data + ".pgcluster-clone/data/PG_VERSION", "15", Token);
        Directory.CreateDirectory(data + ".before-1");
        using var orphan = Process.Start(new ProcessStartInfo("sleep", ["600"]) { Environment = { ["PGCLUSTER_REJOIN"] = data } })!;

        await _lab["pg02"].StandbySource.CloneAsync(_lab.Address("pg01"), false, null, Token);

        await orphan.WaitForExitAsync(Token);
        await _lab.CatchesUpAsync("pg02", "pg01", StreamingLab.Content);
        Assert.Equal([data, data + ".before-1"], Directory.GetDirectories(_lab.Root, "pg02*").Order(StringComparer.Ordinal));
    }

    [Fact]
    [Trait("Run", "all")]
    public async Task The_old_data_of_an_interrupted_reinitialization_is_removed_when_the_new_server_runs()
    {
        await _lab.StartAsync("", "pg01", "pg02");
        var work = _lab.Options("pg02").DataDirectory + ".pgcluster-clone";
        Directory.CreateDirectory(work + "/data");
        await _lab["pg02"].Process.StopAsync(ShutdownMode.Fast, Token);
        await Assert.ThrowsAsync<PgClusterException>(() => _lab["pg02"].StandbySource.CleanUpAfterRejoinAsync(Token));
        Assert.True(Directory.Exists(work));
        await _lab["pg02"].Process.StartAsync(Token);
        await _lab["pg02"].StandbySource.CleanUpAfterRejoinAsync(Token);
        Assert.False(Directory.Exists(work));
    }

    [Theory]
    [Trait("Run", "all")]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_failed_base_backup_leaves_the_old_data_in_place(bool diedBetweenRenames)
    {
        await _lab.StartAsync("", "pg01", "pg02");
        await _lab["pg02"].Process.StopAsync(ShutdownMode.Fast, Token);
        var data = _lab.Options("pg02").DataDirectory;
        var broken = _lab.Reopen("pg02", options => options with { BinDirectory = WithScript("pg_basebackup", "REAL \"$@\"; exit 1") });
        if (diedBetweenRenames)
        {
            PrivateDirectory.Create(data + ".pgcluster-clone", PostgresLab.Account);
            Directory.Move(data, data + ".pgcluster-clone/old");
        }

        await Assert.ThrowsAsync<PgClusterException>(() => broken.StandbySource.CloneAsync(_lab.Address("pg01"), true, null, Token));

        Assert.Equal([data], Directory.GetDirectories(_lab.Root, "pg02*"));
        await _lab["pg02"].Process.StartAsync(Token);
        await _lab.StreamsAsync("pg02");
    }

    [Theory]
    [Trait("Run", "all")]
    [InlineData("rewind")]
    [InlineData("clone")]
    public async Task The_next_agent_completes_a_rejoin_whose_agent_was_killed(string method)
    {
        await _lab.StartAsync("", "pg01", "pg02");
        await _lab.GiveOwnConfigurationAsync("pg01", Data);
        await _lab.DivergeAsync();
        await _lab["pg01"].Process.KillAsync(Token);
        var ownFiles = StreamingLab.OwnFiles(Data);
        var work = Data + (method == "rewind" ? ".pgcluster-rewind" : ".pgcluster-clone");
        foreach (var delay in new[] { 0, 60, 250 })
        {
            using var agent = StartHelper(method);
            await Fixtures.Poll.UntilAsync("the agent has begun", () => Directory.Exists(work) || agent.HasExited);
            await Task.Delay(delay, Token);
            agent.Kill();
            await agent.WaitForExitAsync(Token);
        }

        // The last of them may have come to its end on a quick machine, and left a server that runs.
        if ((await _lab["pg01"].ProbeAsync(Token)).PostmasterPid == 0)
        {
            await (method == "rewind" && new RewindWork(Data).Phase != RewindPhase.None
                ? _lab["pg01"].StandbySource.RewindAsync(_lab.Address("pg02"), false, Token)
                : _lab["pg01"].StandbySource.CloneAsync(_lab.Address("pg02"), false, null, Token));
        }

        Assert.Equal(ownFiles, StreamingLab.OwnFiles(Data));
        await _lab["pg01"].Process.StartAsync(Token);
        await _lab.CatchesUpAsync("pg01", "pg02", StreamingLab.Content);
        await AgreesInEveryTableAsync();
    }

    /// <summary>Run by the test above in a process of its own, which is killed meanwhile.</summary>
    [Fact(Explicit = true)]
    public async Task Helper_that_rejoins_a_node()
    {
        var words = Environment.GetEnvironmentVariable(HelperVariable)!.Split(' ', 4);
        var options = new LocalPostgresOptions
        {
            NodeName = "pg01",
            Port = int.Parse(words[1], CultureInfo.InvariantCulture),
            DataDirectory = words[3],
        };
        var upstream = new UpstreamAddress("pg02", options.Host, int.Parse(words[2], CultureInfo.InvariantCulture));
        await using var server = new LocalPostgresServer(options, TimeProvider.System, NullLogger<LocalPostgresServer>.Instance);
        await (words[0] == "rewind"
            ? server.StandbySource.RewindAsync(upstream, false, Token)
            : server.StandbySource.CloneAsync(upstream, false, null, Token));
    }

    private Process StartHelper(string method)
    {
        var program = Path.ChangeExtension(typeof(RejoinCrashTests).Assembly.Location, null);
        return Process.Start(new ProcessStartInfo(
            program, ["-explicit", "only", "-method", $"{typeof(RejoinCrashTests).FullName}.{nameof(Helper_that_rejoins_a_node)}"])
        {
            RedirectStandardOutput = true,
            RedirectStandardInput = true,
            Environment =
            {
                [HelperVariable] = string.Create(
                    CultureInfo.InvariantCulture, $"{method} {_lab.Options("pg01").Port} {_lab.Options("pg02").Port} {Data}"),
            },
        })!;
    }

    /// <summary>PostgreSQL's programs, one of them replaced.</summary>
    private string WithScript(string program, string script)
    {
        var real = PostgresBinaries.Find(null);
        var directory = Path.Combine(_lab.Root, "bin");
        Directory.CreateDirectory(directory);
        foreach (var file in Directory.GetFiles(real))
        {
            File.CreateSymbolicLink(Path.Combine(directory, Path.GetFileName(file)), file);
        }

        var path = Path.Combine(directory, program);
        File.Delete(path);
        var text = "#!/bin/sh\n" + script
            .Replace("REAL", Path.Combine(real, program), StringComparison.Ordinal)
            .Replace("PORT", _lab.Options("pg02").Port.ToString(CultureInfo.InvariantCulture), StringComparison.Ordinal)
            .Replace("DATA", Data, StringComparison.Ordinal) + "\n";
        DurableFile.Write(path, text, (UnixFileMode)0b111_101_101);
        PostgresLab.Account?.Own(directory);
        return directory;
    }

    private async Task AgreesInEveryTableAsync()
    {
        Assert.Equal("1000", await _lab.QueryAsync("pg01", "SELECT count(*) FROM only_here"));
        Assert.Equal("1000 500500", await _lab.QueryAsync("pg01", "SELECT count(*) || ' ' || sum(id) FROM gained"));
        Assert.Equal("", await _lab.QueryAsync("pg01", "SELECT to_regclass('lost')::text"));
    }
}
