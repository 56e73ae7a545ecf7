using PgCluster.Client;

namespace PgCluster.Tests.Integration.Switchover;

/// <summary>What earlier runs have left in a database, also those of the first release.</summary>
[Collection<PublishingGroup>]
[Trait("Run", "all")]
public sealed class EarlierRunTests(PublishingServers servers)
{
    private const string Table = "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)";
    private const string AsFirstReleased = """
        DROP TABLE IF EXISTS pgcluster_switchover.outline; UPDATE pgcluster_switchover.state SET definition = definition - 'target_id' - 'arrived'
        """;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("SELECT")]
    [InlineData(AsFirstReleased)]
    public async Task An_interrupted_run_is_resumed_and_a_finished_one_is_not(string age)
    {
        await using var move = await Move.CreateAsync(servers, SwitchoverEngine.Changelog, Table);
        await using var first = move.Open();
        Assert.Equal(SwitchoverEngine.Changelog, (await first.DefineAsync(move.Options, Token)).Engine);
        Assert.Equal(
            Reason.VerificationFailed,
            (await move.RunAsync(before: "verify", meanwhile: () => move.OnTargetAsync("DELETE FROM t"))).ErrorReason);
        var run = (await first.GetStatusAsync(Token)).RunId;
        await move.OnSourceAsync($"{age}; UPDATE t SET id = 1");
        await move.SucceedAsync();
        Assert.Equal(run, (await first.GetStatusAsync(Token)).RunId);
        await move.OnTargetAsync(age);

        await using var third = await Move.CreateAsync(servers, SwitchoverEngine.Logical, Table);
        third.Options = third.Options with { SourceUri = move.Options.TargetUri, TargetUri = third.Options.SourceUri };
        await using var second = third.Open();
        Assert.Contains(
            "Complete-PgSwitchover", (await Assert.ThrowsAsync<PgClusterException>(() => second.DefineAsync(third.Options, Token))).Message,
            StringComparison.Ordinal);
        await first.CompleteAsync(Token);

        Assert.Null((await second.DefineAsync(third.Options, Token)).RunId);
        Assert.Equal(1, await TwoDatabases.ScalarAsync<long>(third.Source, "SELECT count(*) FROM t"));
        await using var wrong = SwitchoverClient.Open(move.Options.SourceUri, third.Options.TargetUri);
        Assert.Contains(
            move.Options.TargetUri, (await Assert.ThrowsAsync<PgClusterException>(() => wrong.GetStatusAsync(Token))).Message,
            StringComparison.Ordinal);
    }
}
