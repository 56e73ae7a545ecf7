using PgCluster.Tests.Integration.Fixtures;
using static PgCluster.Tests.Integration.Backups.BackupLab;

namespace PgCluster.Tests.Integration.Backups.Recoveries;

[Trait("Run", "all")]
public sealed class FullDiskTests
{
    private const string Count = "SELECT count(*) FROM orders";

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [Trait("Run", "soak")]
    [InlineData(1)]
    [InlineData(2)]
    public async Task A_cluster_whose_disk_is_80_percent_full_is_restored_in_place_and_the_restore_is_undone(int nodes)
    {
        await using var disk = await SmallDisk.MountAsync();
        await using var lab = await StartAsync([], nodes, root: disk.Path);
        await CreateOrdersAsync(lab, 100_000);
        await lab.BackUpAsync();
        var before = await lab.NowAsync();
        await lab.WriteAsync("DELETE FROM orders WHERE id <= 10");
        await disk.LeaveFreeAsync(disk.Used / 4);

        var beside = await (await lab.PlanAsync(before)).RunAsync(null, Token);
        Assert.Contains("MiB more space", beside.Error, StringComparison.Ordinal);
        await lab.RestoreAsync(To(before) with { InPlace = true });
        await lab.UntilAllAsync(Count, "100000");
        await lab.CompleteAsync();
        await lab.RestoreAsync(To(null) with { InPlace = true, Undo = true });
        await lab.UntilAllAsync(Count, "99990");
    }

    [Fact]
    [Trait("Run", "soak")]
    public async Task The_standby_of_an_abandoned_restore_in_place_returns_while_the_primary_keeps_running()
    {
        await using var lab = await StartAsync([], nodes: 2);
        await lab.BackUpAsync();
        var postmaster = lab.Postmaster("pg01");
        Assert.NotNull((await lab.Cluster.PrepareAsync(To("latest") with { InPlace = true, Node = "pg01" }, null, Token)).Plan.Refusal);

        await lab.RestoreAsync(To("latest") with { InPlace = true, SideServer = true });
        await CreateOrdersAsync(lab, 1);
        await lab.RestartAgentAsync("pg02", []);

        await lab.UntilAllAsync(Count, "1");
        Assert.True(postmaster.IsRunning);
    }

    [Fact]
    [Trait("Run", "soak")]
    public async Task A_replay_that_would_fill_the_disk_is_stopped()
    {
        await using var disk = await SmallDisk.MountAsync();
        await using var lab = await StartAsync([], nodes: 1, root: disk.Path);
        await lab.BackUpAsync();
        await CreateOrdersAsync(lab, 80_000);
        await lab.ArchiveSegmentAsync();
        await disk.LeaveFreeAsync(400 << 20);

        Assert.Contains("the temporary server was stopped, because only", (await lab.TestAsync()).Error, StringComparison.Ordinal);
        await lab.WriteThroughAsync("app");
    }

    /// <summary>Each row takes a page, which gives large files from little WAL.</summary>
    private static Task<string> CreateOrdersAsync(BackupLab lab, int rows) => lab.WriteAsync(
        "CREATE TABLE orders WITH (fillfactor = 10, autovacuum_enabled = off) AS "
            + $"SELECT id, repeat('x', 400) FROM generate_series(1, {rows}) AS id; SELECT count(*) FROM orders");
}
