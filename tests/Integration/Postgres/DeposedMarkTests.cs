using PgCluster.Adapters.Postgres;
using PgCluster.Engine.Cluster;
using PgCluster.Engine.Replication;

namespace PgCluster.Tests.Integration.Postgres;

/// <summary>A former primary that another program starts, as apt or a boot script does.</summary>
public sealed class DeposedMarkTests : IAsyncDisposable
{
    private readonly StreamingLab _lab = new();

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private string Data => _lab.Options("pg01").DataDirectory;

    public ValueTask DisposeAsync() => _lab.DisposeAsync();

    [Fact]
    public async Task A_deposed_primary_accepts_no_write_and_can_become_the_primary_again_on_its_timeline()
    {
        await _lab.StartAsync("", "pg01");
        await _lab.QueryAsync("pg01", "CREATE TABLE t AS SELECT generate_series(1, 100) AS id");
        await _lab["pg01"].Process.KillAsync(Token);

        await MarkAndStartElsewhereAsync();

        await _lab["pg01"].Process.StartAsync(Token);
        Assert.True(
            await _lab["pg01"].ProbeAsync(Token) is { State: NodeState.Running, Role: NodeRole.Primary, Timeline: 1, Deposed: false });
        Assert.Equal("100", await _lab.QueryAsync("pg01", "SELECT count(*) FROM t"));
    }

    [Theory]
    [Trait("Run", "all")]
    [InlineData(true)]
    [InlineData(false)]
    public async Task The_diverged_WAL_of_a_deposed_primary_is_still_rewound(bool crashed)
    {
        await _lab.StartAsync("", "pg01", "pg02");
        await _lab.DivergeAsync();
        await _lab["pg01"].Process.StopAsync(crashed ? ShutdownMode.Immediate : ShutdownMode.Fast, Token);

        await MarkAndStartElsewhereAsync();

        var plan = RejoinRule.Decide(await _lab["pg01"].StandbySource.InspectAsync(_lab.Address("pg02"), Token), new RejoinOptions());
        Assert.Equal(RejoinMethod.Rewind, plan.Method);
        await _lab["pg01"].StandbySource.RewindAsync(_lab.Address("pg02"), keepCopy: false, Token);
        await _lab["pg01"].Replication.FollowAsync(_lab.Address("pg02"), Token);
        await _lab.CatchesUpAsync("pg01", "pg02", StreamingLab.Content);

        Assert.Null(await new DataDirectory("pg01", Data).TryMarkDeposedAsync());
        Assert.True(await _lab["pg01"].ProbeAsync(Token) is { Role: NodeRole.Standby, Deposed: false });
    }

    private async Task MarkAndStartElsewhereAsync()
    {
        Assert.Null(await new DataDirectory("pg01", Data).TryMarkDeposedAsync());
        Assert.True(await _lab["pg01"].ProbeAsync(Token) is { Role: NodeRole.Primary, Deposed: true, PostmasterPid: 0 });

        var start = new ProgramCommand(
            Path.Combine(PostgresBinaries.Find(null), "pg_ctl"), ["start", "-w", "-D", Data, "-l", _lab.Options("pg01").LogFile])
        {
            Account = PostgresLab.Account,
            WorkingDirectory = "/",
        };
        await ProgramRunner.RunCheckedAsync(start, Reason.PlaygroundFailed, TimeSpan.FromMinutes(1), TimeProvider.System, Token);

        Assert.Equal("True", await _lab.QueryAsync("pg01", "SELECT pg_is_in_recovery()"));
        Assert.True(await _lab["pg01"].ProbeAsync(Token) is { State: NodeState.Starting, Role: NodeRole.Primary, Deposed: true });
        await _lab["pg01"].Process.StopAsync(ShutdownMode.Fast, Token);
    }
}
