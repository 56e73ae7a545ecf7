using PgCluster.Engine.Cluster;
using PgCluster.Tests.Integration.Fixtures;
using PgCluster.Tests.Integration.Labs;
using static PgCluster.Tests.Integration.Backups.BackupLab;

namespace PgCluster.Tests.Integration.Backups.Recoveries;

/// <summary>Restores over what a fault has left of a data directory. The last commit is only in pg_wal.</summary>
[Trait("Run", "all")]
public sealed class RemainsTests(SingleBackupLab lab) : IClassFixture<SingleBackupLab>
{
    private const string Count = "SELECT count(*) FROM orders";
    private const string OnlyWal = "find . -mindepth 1 -maxdepth 1 ! -name pg_wal -exec rm -r {} +";

    /// <summary>Shell commands that run in the data directory.</summary>
    private static readonly Dictionary<string, string> Faults = new()
    {
        ["only pg_wal"] = OnlyWal,
        ["only a link to pg_wal"] =
            $"wal=$(mktemp -u ../wal.XXXX) && mv pg_wal $wal && {OnlyWal} && ln -s \"$(realpath $wal)\" pg_wal",
        ["pg_wal, postgresql.conf and postmaster.pid"] =
            "find . -mindepth 1 -maxdepth 1 ! -name pg_wal ! -name postgresql.conf ! -name postmaster.pid -exec rm -r {} +",
        ["no pg_control"] = "rm global/pg_control",
        ["an empty pg_control"] = ": > global/pg_control",
        ["another identifier in pg_control"] = "printf abcd | dd of=global/pg_control conv=notrunc",
        ["no PG_VERSION"] = "rm PG_VERSION",
    };

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("only pg_wal", true)]
    [InlineData("another identifier in pg_control", true)]
    [InlineData("pg_wal, postgresql.conf and postmaster.pid", false)]
    [InlineData("only pg_wal", false, Traits = ["Run", "soak"])]
    [InlineData("only a link to pg_wal", true, Traits = ["Run", "soak"])]
    [InlineData("only a link to pg_wal", false, Traits = ["Run", "soak"])]
    [InlineData("no pg_control", true, Traits = ["Run", "soak"])]
    [InlineData("an empty pg_control", true, Traits = ["Run", "soak"])]
    [InlineData("no PG_VERSION", true, Traits = ["Run", "soak"])]
    [InlineData("no PG_VERSION", false, Traits = ["Run", "soak"])]
    public async Task The_last_commit_survives(string remains, bool inPlace)
    {
        await PrepareAsync(lab);
        await lab.WriteAsync("INSERT INTO orders VALUES (2)");
        await BreakAsync(lab, Faults[remains]);

        await lab.RestoreAsync(To("latest") with { InPlace = inPlace });

        Assert.Equal("2", await lab.WriteAsync(Count));
        await lab.CompleteAsync();
    }

    [Theory]
    [Trait("Run", "soak")]
    [InlineData("find . -mindepth 1 -delete")]
    [InlineData("rm -r \"$PWD\"")]
    public async Task A_restore_in_place_needs_no_file(string fault)
    {
        await PrepareAsync(lab);
        await lab.ArchiveSegmentAsync();
        await BreakAsync(lab, fault);

        var restore = await lab.RestoreAsync(To("latest") with { InPlace = true });

        Assert.Contains(restore.Plan.Checks, check => check is { Name: "RestoreWal", Status: CheckStatus.Warning });
        Assert.Equal("1", await lab.WriteAsync(Count));
        await lab.CompleteAsync();
    }

    [Fact]
    [Trait("Run", "soak")]
    public async Task An_interrupted_restore_whose_data_was_lost_is_not_continued()
    {
        await PrepareAsync(lab);
        await lab.ArchiveSegmentAsync();
        var timeline = (await lab.Store.GetLeaderAsync(Token))!.Timeline;
        using var client = lab.StartCommandLine("restore", "--to=latest", "--yes", "--json");
        await client.BreakAtAsync("step start Run");
        client.Kill();
        await Poll.UntilAsync("the restored server leads", async () => (await lab.Store.GetLeaderAsync(Token))?.Timeline > timeline);
        await lab.WaitUntilLedAndSoundAsync();
        await lab.UntilNoRequestAsync();
        await lab.WriteAsync("INSERT INTO orders VALUES (2)");
        await lab.ArchiveSegmentAsync();
        await BreakAsync(lab, "find . -mindepth 1 -delete");

        await lab.RestoreAsync("latest");

        Assert.Equal("2", await lab.WriteAsync(Count));
        await lab.CompleteAsync();
    }

    [Fact]
    [Trait("Run", "soak")]
    public async Task A_cluster_of_which_only_the_WAL_is_left_is_restored_in_place()
    {
        await using var pair = await StartAsync([], nodes: 2);
        await PrepareAsync(pair);
        await pair.WriteAsync("INSERT INTO orders VALUES (2)");
        await BreakAsync(pair, OnlyWal);

        await pair.RestoreAsync(To("latest") with { InPlace = true });

        await pair.UntilAllAsync(Count, "2");
        await pair.CompleteAsync();
    }

    private static async Task PrepareAsync(BackupLab cluster)
    {
        await cluster.WriteAsync("DROP TABLE IF EXISTS orders; CREATE TABLE orders AS SELECT 1 AS id");
        await cluster.BackUpAsync(BackupType.Incremental);
    }

    private static async Task BreakAsync(BackupLab cluster, string command)
    {
        await cluster.PowerOffAsync(cluster.Names);
        foreach (var node in cluster.Names)
        {
            await ProgramRunner.RunCheckedAsync(
                new("sh", ["-c", command]) { WorkingDirectory = cluster.DataOf(node) }, Reason.Internal, Poll.Budget, TimeProvider.System,
                Token);
        }

        await cluster.PowerOnAsync(cluster.Names);
        await cluster.UntilNoLeaderAsync();
    }
}
