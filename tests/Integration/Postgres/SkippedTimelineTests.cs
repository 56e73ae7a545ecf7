using PgCluster.Adapters.Postgres;
using PgCluster.Engine.Cluster;
using PgCluster.Engine.Replication;
using PgCluster.Tests.Integration.Fixtures;

namespace PgCluster.Tests.Integration.Postgres;

public sealed class SkippedTimelineTests : IAsyncDisposable
{
    private readonly StreamingLab _lab = new();

    private static CancellationToken Token => StreamingLab.Token;

    public ValueTask DisposeAsync() => _lab.DisposeAsync();

    [Fact]
    public async Task A_primary_that_no_standby_has_heard_of_is_rewound_after_the_next_promotion()
    {
        var archive = new TestArchive(_lab.Root);
        await _lab.StartAsync($"archive_mode = on\narchive_command = '{archive.Command}'", "pg01", "pg02", "pg03");
        await _lab.QueryAsync("pg01", "CREATE TABLE t AS SELECT 1 AS id");
        await _lab.CatchesUpAsync("pg02", "pg01", StreamingLab.Content);
        await _lab.CatchesUpAsync("pg03", "pg01", StreamingLab.Content);
        await _lab["pg01"].Process.StopAsync(ShutdownMode.Fast, Token);
        archive.Fail();
        Assert.Equal(2, await _lab["pg02"].Replication.PromoteAsync(Token));
        await _lab.QueryAsync("pg02", "INSERT INTO t VALUES (2)");
        await _lab["pg02"].Process.KillAsync(Token);
        archive.Release();

        Assert.Equal(3, await _lab["pg03"].Replication.PromoteAsync(Token, leastTimeline: 3));
        await _lab.QueryAsync("pg03", "INSERT INTO t VALUES (3)");
        await _lab["pg01"].Replication.FollowAsync(_lab.Address("pg03"), Token);
        await _lab.CatchesUpAsync("pg01", "pg03", StreamingLab.Content);
        var plan = RejoinRule.Decide(await _lab["pg02"].StandbySource.InspectAsync(_lab.Address("pg03"), Token), new());
        Assert.Equal(RejoinMethod.Rewind, plan.Method);
        await _lab["pg02"].StandbySource.RewindAsync(_lab.Address("pg03"), keepCopy: false, Token);
        await _lab["pg02"].Replication.FollowAsync(_lab.Address("pg03"), Token);
        await _lab.CatchesUpAsync("pg02", "pg03", StreamingLab.Content);

        await _lab["pg01"].Process.StopAsync(ShutdownMode.Fast, Token);
        await _lab["pg01"].Process.StartAsync(Token);
        await _lab.CatchesUpAsync("pg01", "pg03", StreamingLab.Content);
        await Poll.UntilAsync(
            "the archive has a history file for both timelines",
            () => Task.FromResult(archive.Files.Contains("00000002.history") && archive.Files.Contains("00000003.history")));
    }

    [Fact]
    [Trait("Run", "all")]
    public async Task A_standby_starts_and_streams_after_a_promotion_that_was_only_prepared()
    {
        await _lab.StartAsync("", "pg01", "pg02");
        Assert.Equal(2, new SkippedTimelines(_lab.Options("pg02").DataDirectory, PostgresLab.Account).SkipTo(4).Count);
        await _lab["pg02"].Process.KillAsync(Token);

        await _lab["pg02"].Process.StartAsync(Token);
        await _lab.QueryAsync("pg01", "CREATE TABLE t AS SELECT 1 AS id");
        await _lab.CatchesUpAsync("pg02", "pg01", StreamingLab.Content);
    }
}
