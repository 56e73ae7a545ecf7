using PgCluster.Adapters.Postgres;
using PgCluster.Engine.Cluster;
using PgCluster.Tests.Integration.Fixtures;

namespace PgCluster.Tests.Integration.Postgres;

public sealed class RestoreCommandTests : IAsyncDisposable
{
    private const string Show = "SHOW restore_command";

    private readonly StreamingLab _lab = new();

    private static CancellationToken Token => StreamingLab.Token;

    public ValueTask DisposeAsync() => _lab.DisposeAsync();

    [Theory]
    [InlineData("sleep 0.3; exit 1")]
    [InlineData("sleep 600", Traits = ["Run", "all"])]
    public async Task A_failover_does_not_depend_on_restore_command(string command)
    {
        await _lab.StartAsync("", "pg01", "pg02", "pg03");
        await _lab.QueryAsync("pg01", "CREATE TABLE t AS SELECT generate_series(1, 100) AS id");
        string[] standbys = ["pg02", "pg03"];
        foreach (var name in standbys)
        {
            await _lab.CatchesUpAsync(name, "pg01", StreamingLab.Content);
            await _lab[name].Settings.SetAsync(new Dictionary<string, string> { ["restore_command"] = command }, Token);
        }

        await _lab["pg01"].Process.KillAsync(Token);
        foreach (var name in standbys)
        {
            await Poll.UntilAsync("it asks the archive", async () =>
                await _lab.QueryAsync(name, "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'RestoreCommand'") == "1");
            await _lab[name].Replication.DetachFromUpstreamAsync(Token).WaitAsync(Poll.Budget, Token);
        }

        Assert.Equal(2, await _lab["pg02"].Replication.PromoteAsync(Token).WaitAsync(Poll.Budget, Token));
        await _lab["pg03"].Replication.FollowAsync(_lab.Address("pg02"), Token).WaitAsync(Poll.Budget, Token);
        await _lab.QueryAsync("pg02", "INSERT INTO t VALUES (0)");
        await _lab.CatchesUpAsync("pg03", "pg02", StreamingLab.Content);
        Assert.Equal("101", await _lab.QueryAsync("pg03", "SELECT count(*) FROM t"));

        // The hold counts for the agent that suspended it; its successor knows of none. ALTER SYSTEM rewrites the file meanwhile.
        await _lab["pg03"].Archive.ResumeRestoreCommandAsync(TimeSpan.FromHours(1), Token);
        await _lab.QueryAsync("pg03", "ALTER SYSTEM SET work_mem = '5MB'");
        Assert.Equal(RestoreCommandOverride.SuspendedRestoreCommand, await _lab.QueryAsync("pg03", Show));
        foreach (var name in standbys)
        {
            await _lab.Reopen(name).Archive.ResumeRestoreCommandAsync(TimeSpan.FromHours(1), Token);
            await Poll.UntilAsync("the user's command is in force", async () => await _lab.QueryAsync(name, Show) == command);
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    [Trait("Run", "all")]
    public async Task A_crashed_standby_with_diverged_WAL_does_not_adopt_a_later_timeline(bool hasFetchedHistory)
    {
        await _lab.StartAsync("", "pg01", "pg02", "pg03");
        var archive = Path.Combine(_lab.Options("pg02").DataDirectory, "pg_wal");
        await _lab["pg03"].Settings.SetAsync(new Dictionary<string, string> { ["restore_command"] = $"cp {archive}/%f %p" }, Token);
        await _lab.DivergeAsync("pg03");
        await _lab["pg03"].Process.KillAsync(Token);
        await _lab["pg01"].Process.KillAsync(Token);
        var history = Path.Combine(_lab.Options("pg03").DataDirectory, "pg_wal", "00000002.history");
        if (hasFetchedHistory)
        {
            await _lab.QueryAsync("pg02", $"COPY (SELECT) TO PROGRAM 'cp {archive}/00000002.history {history}'");
        }

        await _lab["pg03"].Process.StartAsync(Token);

        Assert.False(File.Exists(history));
        var situation = await _lab["pg03"].StandbySource.InspectAsync(_lab.Address("pg02"), Token);
        Assert.Equal(1, situation.Node.History.Timeline);
    }

    [Fact]
    [Trait("Run", "all")]
    public async Task A_former_primary_streams_without_asking_the_archive()
    {
        await _lab.StartAsync("", "pg01", "pg02");
        Assert.False(await _lab["pg01"].Archive.SuspendRestoreCommandAsync(Token));
        await _lab["pg01"].Settings.SetAsync(new Dictionary<string, string> { ["restore_command"] = "sleep 600" }, Token);
        var shutdown = await _lab["pg01"].Process.StopAsync(ShutdownMode.Fast, Token);
        await _lab["pg02"].Replication.WaitForReplayAsync(shutdown.CheckpointLsn, Token);
        await _lab["pg02"].Replication.PromoteAsync(Token);

        await _lab["pg01"].Replication.FollowAsync(_lab.Address("pg02"), Token).WaitAsync(Poll.Budget, Token);
        await _lab.CatchesUpAsync("pg01", "pg02", "SELECT 1");
    }
}
