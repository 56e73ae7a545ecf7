using PgCluster.Engine.Cluster;
using PgCluster.Tests.Integration.Backups;
using PgCluster.Tests.Integration.Fixtures;
using PgCluster.Tests.Integration.Labs;

namespace PgCluster.Tests.Integration.Leadership.Fencing;

/// <summary>A node's history leaves the leader's, for example because an operator promotes it while its agent is stopped.</summary>
[Trait("Run", "all")]
public sealed class DivergedHistoryTests
{
    private static CancellationToken Token => ClusterLab.Token;

    [Fact]
    public async Task The_recorded_leader_resumes_with_its_commits_after_a_crash_and_after_a_power_cut()
    {
        await using var lab = await PrivateLab.StartAsync(2);
        await ForkAsync(lab);

        await lab.EndPostmasterAsync("pg01", UnixSignal.Kill);
        await AssertResumedAsync(lab);

        await lab.PowerOffAsync("pg01", "pg02");
        await lab.UntilNoLeaderAsync();
        await lab.PowerOnAsync("pg02", "pg01");
        await AssertResumedAsync(lab);
    }

    [Fact]
    public async Task The_promoted_node_replaces_a_lost_leader_only_with_the_operators_consent_to_data_loss()
    {
        await using var lab = await PrivateLab.StartAsync(2);
        await ForkAsync(lab);
        await lab.PowerOffAsync("pg01", "pg02");
        await lab.UntilNoLeaderAsync();

        await File.WriteAllTextAsync(Path.Combine(lab.DataOf("pg02"), "standby.signal"), "", Token);
        await lab.PowerOnAsync("pg02");
        await Poll.UntilAsync(
            "pg02 runs as a standby", async () => (await lab.Cluster.GetNodesAsync(Token)).Any(n => n.State == NodeState.NotStreaming));

        var request = new FailoverRequest { Target = "pg02", Force = true, Actor = "it@here" };
        Assert.Contains((await lab.Cluster.PrepareAsync(request, Token)).Plan.Checks, check => check.Reason == Reason.DataLossNotAllowed);
        await BackupLab.SucceedAsync(await lab.Cluster.PrepareAsync(request with { AllowDataLoss = true }, Token));
        Assert.Equal(lab.PortOf("pg02"), await lab.WriteThroughAsync("app"));
    }

    [Fact]
    [Trait("Run", "soak")]
    public async Task A_node_that_was_promoted_at_the_same_position_as_the_leader_gets_a_base_backup()
    {
        await using var lab = await PrivateLab.StartAsync();

        // An operator promotes pg03 and stops it. Then pg02 is promoted at the same position, so both have a timeline 2.
        await lab.KillAsync("agent-pg03");
        await lab.PowerOffAsync("pg01");
        await lab.UntilNoLeaderAsync();
        await lab.RunAsync("pg_ctl", "promote", "-D", lab.DataOf("pg03"));
        await lab.RunAsync("pg_ctl", "stop", "-D", lab.DataOf("pg03"));
        var failover = new FailoverRequest { Target = "pg02", Force = true, AllowDataLoss = true, Actor = "it@here" };
        await BackupLab.SucceedAsync(await lab.Cluster.PrepareAsync(failover, Token));
        await lab.PowerOnAsync("pg01");
        await lab.InsertAsync("pg02", "after_fork", 10);
        Assert.Equal(await ReadHistoryAsync("pg02"), await ReadHistoryAsync("pg03"));

        var before = await lab.Cluster.GetHistoryAsync(Token);
        await lab.StartAgainAsync("agent-pg03");
        await lab.UntilRecordedAsync(before, "rejoin", "pg03: it was a primary on timeline 2 without the leader lease");
        await BackupLab.SucceedAsync(await lab.Cluster.PrepareAsync(new RepairRequest { Node = "pg03" }, Token));

        Assert.Equal("10", await lab.SqlAsync("pg03", "SELECT count(*)::text FROM after_fork"));

        async Task<string> ReadHistoryAsync(string node) =>
            (await File.ReadAllTextAsync(Path.Combine(lab.DataOf(node), "pg_wal", "00000002.history"), Token)).Trim();
    }

    [Fact]
    [Trait("Run", "soak")]
    public async Task A_standby_that_has_replayed_more_than_the_new_primary_is_rewound_automatically()
    {
        await using var lab = await PrivateLab.StartAsync();
        await BackupLab.SucceedAsync(await lab.Cluster.PrepareAsync(new SetNodeRequest { Name = "pg03", NoSync = true }, Token));
        await UntilOnlySynchronousAsync("pg02");

        // Only the asynchronous pg03 receives this table. It is down when pg02 is promoted.
        using (await lab.StopReplicationAsync("pg02"))
        {
            await lab.SqlAsync("pg01", "SET LOCAL synchronous_commit = local; CREATE TABLE abandoned AS SELECT generate_series(1, 50000)");
            await Poll.UntilAsync("pg03 has the table", HasTableAsync);
            await lab.PowerOffAsync("pg01", "pg03");
        }

        await lab.UntilReplacedAsync("pg01");
        await lab.PowerOnAsync("pg01");
        await UntilOnlySynchronousAsync("pg01");
        var before = await lab.Cluster.GetHistoryAsync(Token);
        await lab.PowerOnAsync("pg03");

        await lab.UntilRecordedAsync(before, "rejoin", "pg03: its WAL has diverged");
        Assert.False(await HasTableAsync());

        async Task<bool> HasTableAsync() => await lab.SqlAsync("pg03", "SELECT to_regclass('abandoned') IS NOT NULL") == "True";

        Task UntilOnlySynchronousAsync(string node) => Poll.UntilAsync(
            $"only {node} is synchronous",
            async () => await lab.Store.GetSynchronousAsync(Token) is { Previous: null, Standbys: [var only] } && only == node);
    }

    /// <summary>Promotes pg02 by hand until its agent stops it. Then the leader pg01 commits ten rows that pg02 lacks.</summary>
    private static async Task ForkAsync(PrivateLab lab)
    {
        await lab.KillAsync("agent-pg02");
        await lab.RunAsync("pg_ctl", "promote", "-D", lab.DataOf("pg02"));
        await lab.UntilCheckAsync("OnePrimary", CheckStatus.Warning, "pg02");
        await lab.StartAgainAsync("agent-pg02");
        await Poll.UntilAsync(
            "the agent has stopped pg02", async () => (await lab.Store.GetReportsAsync(Token)).Any(report => report.Postgres.Deposed));

        await lab.InsertAsync("pg01", "after_fork", 10);
        await lab.UntilWalIsRecordedAsync();
    }

    private static async Task AssertResumedAsync(PrivateLab lab)
    {
        await lab.WaitUntilLedAsync();
        Assert.Equal(lab.PortOf("pg01"), await lab.WriteThroughAsync("app"));
        Assert.Equal("10", await lab.SqlAsync("pg01", "SELECT count(*)::text FROM after_fork"));
    }
}
