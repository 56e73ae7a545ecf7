namespace PgCluster.Tests.Integration.Postgres;

public sealed class WaitingCommitTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_commit_returns_when_a_standby_that_has_it_replaces_the_lost_one()
    {
        await using var lab = new StreamingLab();
        await lab.StartAsync("", "pg01", "pg02");
        await lab["pg01"].Settings.SetSynchronousStandbysAsync("ANY 1 (lost)", Token);
        await lab.QueryAsync("pg01", "CHECKPOINT");
        var commit = lab.QueryAsync("pg01", "CREATE TABLE orders ()");
        await TimeProvider.System.WaitWhileAsync(
            async () => await lab.QueryAsync("pg02", "SELECT to_regclass('orders')::text") != "orders", TimeSpan.FromSeconds(0.2), Token);
        Assert.False(commit.IsCompleted);

        await lab["pg01"].Settings.SetSynchronousStandbysAsync("ANY 1 (pg02)", Token);

        // Half of wal_receiver_status_interval.
        await commit.WaitAsync(TimeSpan.FromSeconds(5), Token);
    }
}
