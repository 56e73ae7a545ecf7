using System.Diagnostics;
using Npgsql;
using PgCluster.Tests.Integration.Backups;
using PgCluster.Tests.Integration.Fixtures;
using PgCluster.Tests.Integration.Labs;

namespace PgCluster.Tests.Integration.MajorUpgrade.UpgradeRollbacks;

[Trait("Run", "all")]
public sealed class WayBackTests
{
    private static CancellationToken Token => ClusterLab.Token;

    [Fact]
    [Trait("Run", "soak")]
    public async Task A_cluster_with_a_logical_slot_is_rolled_back_and_its_poolers_announce_each_version()
    {
        await using var lab = await MajorLab.StartAsync();
        await lab.ApplySettingsAsync(new() { ["wal_level"] = "logical" });
        await lab.WriteAsync("SELECT pg_create_logical_replication_slot('feed', 'test_decoding')::text");
        using var consumer = Process.Start(
            "pg_recvlogical",
            [
                $"--dbname=host=127.0.0.1 port={lab.PortOf("pg01")} user=postgres dbname=app passfile={lab.Info.PasswordFile}",
                "--slot=feed", "--start", "--no-loop", "--status-interval=1", "--fsync-interval=1", $"--file={lab.Home}/feed",
            ]);
        await Poll.UntilAsync(
            "the consumer is connected", async () => await lab.WriteAsync("SELECT bool_and(active) FROM pg_replication_slots") == "True");
        Assert.Equal(lab.Old, await ReadAnnouncedAsync(lab));

        await lab.UpgradeAsync();
        Assert.Equal(lab.New, await ReadAnnouncedAsync(lab));
        await Poll.UntilAsync("the slot is synchronized", async () => await lab.WriteAsync("SHOW synchronized_standby_slots") != "");
        await BackupLab.SucceedAsync(await lab.PlanRollbackAsync());

        await lab.UntilAllRunAsync(lab.Old);
        Assert.Equal(lab.Old, await ReadAnnouncedAsync(lab));
    }

    [Fact]
    public async Task The_rehearsal_keeps_an_old_extension_and_names_a_view_that_the_new_version_rejects()
    {
        await using var lab = await MajorLab.StartAsync(nodes: 1);
        var request = lab.Request with { SkipRehearsal = false, RehearseOnly = true };
        await lab.WriteAsync("""
            CREATE EXTENSION pg_stat_statements VERSION '1.7'; CREATE VIEW slow AS SELECT query, total_time FROM pg_stat_statements;
            SELECT lo_create(0); CREATE TYPE mood AS ENUM ('ok'); CREATE TABLE orders (id serial PRIMARY KEY, note text, mood mood);
            CREATE MATERIALIZED VIEW totals AS SELECT count(*) FROM orders
            """);
        await BackupLab.SucceedAsync(await lab.PlanAsync(request));

        await lab.WriteAsync("CREATE VIEW checkpoints AS SELECT checkpoints_timed FROM pg_stat_bgwriter");
        var report = await (await lab.PlanAsync(request)).RunAsync(null, Token);

        Assert.Contains("VIEW checkpoints in database app", report.Error, StringComparison.Ordinal);
    }

    private static async Task<int?> ReadAnnouncedAsync(MajorLab lab)
    {
        await using var connection = new NpgsqlConnection(lab.ConnectionString("app"));
        await connection.OpenAsync(Token);
        return PostgresVersions.MajorOf(connection.PostgresParameters["server_version"]);
    }
}
