using PgCluster.Adapters.Postgres;
using PgCluster.Client;
using PgCluster.Engine.Cluster;
using PgCluster.Tests.Integration.Backups;
using PgCluster.Tests.Integration.Fixtures;
using PgCluster.Tests.Integration.Labs;
using PgCluster.Tests.Integration.Leadership.Fencing;

namespace PgCluster.Tests.Integration.Node.Dependencies;

/// <summary>A cluster that receives changes from another database, and confirms them to it.</summary>
[Trait("Run", "all")]
public sealed class SubscriberTests
{
    private static CancellationToken Token => ClusterLab.Token;

    [Fact]
    public async Task A_subscription_that_waits_for_no_standby_is_reported_and_loses_no_row_in_a_crash()
    {
        await using var source = await StartPublisherAsync(1);
        await using var lab = await PrivateLab.StartAsync();
        await source.SqlAsync("pg01", "CREATE TABLE t (n int); CREATE PUBLICATION p FOR TABLE t");
        await lab.SqlAsync(
            "pg01", "CREATE TABLE t (n int)",
            $"CREATE SUBSCRIPTION feed CONNECTION '{UriOf(source)}' PUBLICATION p WITH (copy_data = false)");
        await Poll.UntilAsync("the gap is recorded", async () => await lab.Store.GetLastLeaderAsync(Token) is { DurabilityGaps: [_] });
        Assert.Contains(
            await lab.Cluster.CheckAsync(Token),
            c => c.Status == CheckStatus.Failed && c.Remedy.Contains("ALTER SUBSCRIPTION", StringComparison.Ordinal));

        using (await lab.StopReplicationAsync())
        {
            await source.InsertAsync("pg01", "t", 50);
            await UntilConfirmedAsync(source);
            foreach (var process in DataDirectoryProcesses.FindAll(lab.DataOf("pg01")))
            {
                process.Signal(UnixSignal.Kill);
            }
        }

        await lab.EveryNodeHasAsync("t", 50);
        await lab.SqlAsync("pg01", "ALTER SUBSCRIPTION feed SET (synchronous_commit = on)");
        await Poll.UntilAsync("the gap is closed", async () => await lab.Store.GetLastLeaderAsync(Token) is { DurabilityGaps: null });
    }

    [Theory]
    [Trait("Run", "soak")]
    [InlineData("availability", null)]
    [InlineData("performance", Reason.VerificationFailed)]
    public async Task A_database_move_survives_a_failover_of_its_target_or_stops_with_the_cause(string mode, Reason? error)
    {
        await using var source = await StartPublisherAsync(1);
        await using var lab = await StartPublisherAsync(3, ("synchronous.mode", mode));
        await source.SqlAsync("pg01", "CREATE SCHEMA shop CREATE TABLE t (n int PRIMARY KEY)");
        var options = new SwitchoverOptions
        {
            SourceUri = UriOf(source), TargetUri = UriOf(lab), CopySchema = true, Schemas = ["shop"], Engine = SwitchoverEngine.Logical,
            Stop = SwitchoverStop.ReadOnly,
        };
        using var interruption = new Interruption("verify");
        await MoveAsync(options, interruption);
        using (await lab.StopReplicationAsync())
        {
            await source.InsertAsync("pg01", "shop.t", 50);
            if (error is null)
            {
                // A synchronous target confirms nothing while its standbys are stalled, so there is nothing to wait for.
                await Task.Delay(TimeSpan.FromSeconds(2), Token);
            }
            else
            {
                // An asynchronous target confirms rows that the failover then loses.
                await UntilConfirmedAsync(source);
            }

            await lab.PowerOffAsync("pg01");
        }

        var primary = await lab.UntilReplacedAsync("pg01");
        var report = await MoveAsync(options, interruption: null);

        Assert.True(report.ErrorReason == error, report.Error);
        Assert.Equal(error is null ? "50" : "0", await lab.SqlAsync(primary, "SELECT count(*) FROM shop.t"));
        Assert.True(error is null || report.Error!.Contains("the target has failed over", StringComparison.Ordinal), report.Error);
    }

    [Fact]
    public async Task After_a_cancelled_commit_only_a_retry_that_writes_waits_for_a_standby()
    {
        const string Insert = "INSERT INTO requests VALUES (1) ON CONFLICT (id) DO ";

        // The commits of the poolers' probes can wait at the same time.
        const string CancelInsert = "SELECT count(pg_cancel_backend(pid)) FROM pg_stat_activity "
            + $"WHERE wait_event = 'SyncRep' AND starts_with(query, '{Insert}')";
        await using var lab = await PrivateLab.StartAsync(2, ("synchronous.mode", "protection"));
        await lab.SqlAsync("pg01", "CREATE TABLE requests (id int PRIMARY KEY)");
        using var stopped = await lab.StopReplicationAsync();

        // The row is committed locally, and its wait for the standby is cancelled. A retry that does nothing returns at once, although no
        // standby has the row. A retry that updates the row waits again.
        await Task.WhenAll(lab.SqlAsync("pg01", Insert + "NOTHING"), CancelWaitAsync());
        Assert.Equal("1", await lab.SqlAsync("pg01", Insert + "NOTHING", "SELECT count(*) FROM requests"));
        await Task.WhenAll(lab.SqlAsync("pg01", Insert + "UPDATE SET id = excluded.id"), CancelWaitAsync());

        Task CancelWaitAsync() =>
            Poll.UntilAsync("the insert waits for a standby", async () => await lab.SqlAsync("pg01", CancelInsert) == "1");
    }

    private static async Task<PrivateLab> StartPublisherAsync(int nodes, params (string, string)[] options)
    {
        var lab = await PrivateLab.StartAsync(nodes, options);
        await Task.WhenAll(lab.Config.Nodes.Select(node => lab.SqlAsync(node.Name, "ALTER SYSTEM SET wal_level = logical")));
        await BackupLab.SucceedAsync(await lab.Cluster.PrepareAsync(new RestartRequest(), Token));
        if (await lab.PrimaryAsync() != "pg01")
        {
            await lab.FailOverWhenReadyAsync("pg01");
        }

        await lab.WaitUntilLedAndSoundAsync();
        await lab.UntilReadyAsync();
        return lab;
    }

    private static string UriOf(ClusterLab lab) =>
        $"postgresql://{new Uri(lab.Info.Servers[0].Uri).UserInfo}@{string.Join(',', lab.Config.Nodes.Select(n => $"{n.Host}:{n.Port}"))}"
        + $"/postgres?passfile={lab.Config.Postgres.PasswordFile}";

    private static async Task UntilConfirmedAsync(ClusterLab source)
    {
        var written = await source.SqlAsync("pg01", "SELECT pg_current_wal_lsn()::text");
        await Poll.UntilAsync("the subscriber has confirmed the rows", async () =>
            await source.SqlAsync("pg01", $"SELECT bool_and(confirmed_flush_lsn >= '{written}') FROM pg_replication_slots") == "True");
    }

    /// <param name="interruption">Null to resume the move.</param>
    private static async Task<OperationReport> MoveAsync(SwitchoverOptions options, Interruption? interruption)
    {
        await using var move = SwitchoverClient.Open(
            options.SourceUri, options.TargetUri, new SwitchoverLimits { HelloWindow = TimeSpan.FromSeconds(0.4) });
        if (interruption is not null)
        {
            await move.DefineAsync(options, Token);
        }

        return await (await move.PrepareAsync(new(false, "test", "it"), Token)).RunAsync(interruption, interruption?.Token ?? Token);
    }

    /// <summary>Cancels an operation when it reaches that step.</summary>
    private sealed class Interruption(string before) : CancellationTokenSource, IOperationObserver
    {
        public void StepStarting(PlanStep step, StepPhase phase)
        {
            if (step.Name == before)
            {
                Cancel();
            }
        }

        public void StepFinished(StepReport step)
        {
        }
    }
}
