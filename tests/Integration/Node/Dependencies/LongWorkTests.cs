using PgCluster.Tests.Integration.Backups;
using PgCluster.Tests.Integration.Fixtures;
using PgCluster.Tests.Integration.Labs;
using PgCluster.Tests.Integration.Leadership.Fencing;
using PgCluster.Tests.Integration.Together;

namespace PgCluster.Tests.Integration.Node.Dependencies;

/// <summary>Long work survives a change of another member, and a reload of its agent.</summary>
[Trait("Run", "all")]
public sealed class LongWorkTests
{
    private static CancellationToken Token => ClusterLab.Token;

    [Fact]
    [Trait("Run", "soak")]
    public async Task A_base_backup_continues_and_the_reload_waits_for_it()
    {
        await using var lab = await PrivateLab.StartAsync();
        Task reload;
        using (HoldCheckpoints(lab))
        {
            await lab.PowerOffAsync("pg02");
            Directory.Delete(lab.DataOf("pg02"), recursive: true);
            await lab.PowerOnAsync("pg02");
            var copying = await UntilWaitingForCheckpointAsync(lab);

            await ChangeMemberAsync(lab, "pg03", 5);
            reload = lab.ReloadAsync("pg02");
            await Task.Delay(TimeSpan.FromSeconds(5), Token);

            Assert.Equal(copying, await UntilWaitingForCheckpointAsync(lab));
        }

        await reload;
        await lab.WaitUntilLedAndSoundAsync();
    }

    [Fact]
    [Trait("Run", "soak")]
    public async Task A_backup_continues_and_a_side_server_can_still_replace_the_cluster()
    {
        var handoff = Path.Combine(Path.GetTempPath(), "pgcluster-" + Guid.NewGuid().ToString("N")[..8]);
        await using var lab = await BackupLab.StartAsync(new() { ["agent.handoff_directory"] = handoff }, nodes: 2);
        await lab.WriteAsync("CREATE TABLE state AS SELECT 'restored' AS name");
        Task backup;
        using (HoldCheckpoints(lab))
        {
            backup = lab.BackUpAsync();
            var session = await UntilWaitingForCheckpointAsync(lab);
            await ChangeMemberAsync(lab, "pg02", 5);
            Assert.Equal(session, await UntilWaitingForCheckpointAsync(lab));
        }

        await backup;
        var target = await lab.NowAsync();
        await lab.WriteAsync("UPDATE state SET name = 'old'");

        // A change on the side server must reach the cluster, which shows that the same server was kept throughout.
        var side = (await lab.RestoreAsync(target, sideServer: true)).Server!;
        await lab.AskAsync(side.Port, "SET TRANSACTION READ WRITE; UPDATE state SET name = 'inspected'");

        await ChangeMemberAsync(lab, "pg02", 6);
        await OperationSteps.ReloadAsync(lab, "agent-pg01");
        await lab.WaitUntilLedAsync();

        await lab.RestoreAsync(target);
        await lab.UntilAllAsync("SELECT name FROM state", "inspected");
        Directory.Delete(handoff, recursive: true);
    }

    private static IDisposable HoldCheckpoints(ClusterLab lab) => NodeFaults.Freeze(lab.ServerProcess("pg01", "checkpointer")!.Value);

    /// <summary>
    /// Waits until a statement waits for a checkpoint, and returns its pid and start time. They change if the work starts again.
    /// </summary>
    private static async Task<string> UntilWaitingForCheckpointAsync(ClusterLab lab)
    {
        const string Sql = "SELECT concat(string_agg(concat(pid, query_start), ',')) FROM pg_stat_activity "
            + "WHERE wait_event IN ('CheckpointStart', 'CheckpointDone')";
        var waiting = "";
        await Poll.UntilAsync("a session waits for a checkpoint", async () => (waiting = await lab.SqlAsync("pg01", Sql)) != "");
        return waiting;
    }

    private static async Task ChangeMemberAsync(ClusterLab lab, string node, int weight)
    {
        await BackupLab.SucceedAsync(await lab.Cluster.PrepareAsync(new SetNodeRequest { Name = node, Weight = weight }, Token));
        await lab.WaitUntilLedAsync();
    }
}
