using System.Globalization;
using static PgCluster.Tests.Integration.Backups.BackupLab;

namespace PgCluster.Tests.Integration.Backups.Recoveries;

/// <summary>Restores whose target an earlier restore has discarded. None of them names a timeline.</summary>
[Trait("Run", "all")]
public sealed class RepeatedRestoreTests(SingleBackupLab lab) : IClassFixture<SingleBackupLab>
{
    private const string Rows = "SELECT string_agg(id::text, ',' ORDER BY id) FROM orders";

    [Fact]
    [Trait("Run", "soak")]
    public async Task Each_target_has_the_rows_that_a_client_saw_there()
    {
        await lab.WriteAsync("CREATE TABLE orders (id int)");
        await lab.BackUpAsync();
        var first = await InsertAsync(1);
        var second = await InsertAsync(2);
        await lab.WriteAsync("SELECT pg_create_restore_point('two')");
        var position = await lab.WriteAsync("SELECT pg_current_wal_insert_lsn()::text");

        // The old primary still serves the clients while the side server runs on the new timeline.
        await lab.RestoreAsync(first, sideServer: true);
        var beforeReplacement = await InsertAsync(3);
        await lab.RestoreAsync(first);
        await lab.WaitUntilLedAndSoundAsync();
        var afterReplacement = await InsertAsync(4);

        var restore = await lab.RestoreAsync(second);
        await lab.WaitUntilLedAndSoundAsync();

        Assert.Equal("1,2", await lab.WriteAsync(Rows));
        Assert.Equal(restore.Server!.LastCommitAt, restore.Server.ReachedAt);
        Assert.InRange(restore.Server.ReachedAt!.Value, TimeOf(first), TimeOf(second).AddSeconds(-1));
        Assert.Contains(restore.Plan.Checks, check => check is { Name: "RestoreTimeline", Status: CheckStatus.Warning });
        Assert.Equal("1,2,3", await lab.AskAtAsync(To(beforeReplacement), Rows));

        // Only the repository has the replaced timelines from now on.
        await lab.CompleteAsync();
        Assert.Equal("1,4", await lab.AskAtAsync(To(afterReplacement), Rows));
        Assert.Equal("1,2", await lab.AskAtAsync(To(null) with { RestorePoint = "two" }, Rows));
        Assert.Equal("1,2", await lab.AskAtAsync(To(position), Rows));
        Assert.DoesNotContain((await lab.PlanAsync(first)).Plan.Checks, check => check.Name == "RestoreTimeline");
    }

    private static DateTimeOffset TimeOf(string text) => DateTimeOffset.Parse(text, CultureInfo.InvariantCulture);

    private async Task<string> InsertAsync(int id)
    {
        await lab.WriteAsync(string.Create(CultureInfo.InvariantCulture, $"INSERT INTO orders VALUES ({id})"));
        return await lab.NowAsync();
    }
}
