using PgCluster.Engine.Cluster;
using PgCluster.Tests.Integration.Fixtures;

namespace PgCluster.Tests.Integration.Postgres;

/// <summary>A standby whose new primary fails while it sends the first segment of its timeline.</summary>
[Trait("Run", "all")]
public sealed class TimelineSwitchTests : IAsyncDisposable
{
    private readonly StreamingLab _lab = new();

    private static CancellationToken Token => StreamingLab.Token;

    public ValueTask DisposeAsync() => _lab.DisposeAsync();

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_standby_with_a_part_of_the_first_segment_of_a_timeline_is_promoted_with_all_rows(bool crashes)
    {
        await _lab.StartAsync("", "pg01", "pg02", "pg03");
        await _lab.QueryAsync("pg01", "SELECT pg_switch_wal()");
        await _lab.QueryAsync("pg01", "CREATE TABLE t AS SELECT generate_series(1, 60000) AS id");
        var content = await _lab.QueryAsync("pg01", StreamingLab.Content);
        await _lab.CatchesUpAsync("pg02", "pg01", StreamingLab.Content);
        await _lab.CatchesUpAsync("pg03", "pg01", StreamingLab.Content);
        await _lab["pg01"].Process.StopAsync(ShutdownMode.Fast, Token);
        await _lab["pg02"].Replication.PromoteAsync(Token);
        var fork = (await _lab["pg02"].StandbySource.InspectAsync(_lab.Address("pg02"), Token)).Node.History.Switches[^1].Lsn;

        await using (var cutter = new TcpCutter(new Uri($"tcp://127.0.0.1:{_lab.Options("pg02").Port}")))
        {
            // The standby receives the segment from its beginning twice, once for each timeline.
            cutter.LoseResponsesAfter((long)(fork.Value % (1 << 24)) * 3 / 2);
            await _lab["pg03"].Replication.FollowAsync(_lab.Address("pg02") with { Port = cutter.Address.Port }, Token);
            var segment = Path.Combine(_lab.Options("pg03").DataDirectory, "pg_wal", WalSegment.Name(2, fork.Value >> 24, 1 << 24));
            await Poll.UntilAsync("pg03 has begun to receive timeline 2", () => Task.FromResult(File.Exists(segment)));
            await _lab["pg02"].Process.KillAsync(Token);
        }

        if (crashes)
        {
            await _lab["pg03"].Process.KillAsync(Token);
            await _lab["pg03"].Process.StartAsync(Token).WaitAsync(Poll.Budget, Token);
        }

        Assert.Equal(fork, (await _lab["pg03"].Replication.DetachFromUpstreamAsync(Token)).ReceivedLsn);
        Assert.Equal(3, await _lab["pg03"].Replication.PromoteAsync(Token));
        Assert.Equal(content, await _lab.QueryAsync("pg03", StreamingLab.Content));

        await _lab.QueryAsync("pg03", "INSERT INTO t VALUES (0)");
        await _lab["pg01"].Replication.FollowAsync(_lab.Address("pg03"), Token);
        await _lab.CatchesUpAsync("pg01", "pg03", StreamingLab.Content);
    }
}
