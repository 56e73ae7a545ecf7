using Npgsql;
using PgCluster.Adapters.Grpc;
using PgCluster.Adapters.Process;
using PgCluster.Engine.Access;
using PgCluster.Engine.Features.Clients;
using PgCluster.Engine.Poolers;
using PgCluster.Tests.Integration.Fixtures;
using PgCluster.Tests.Integration.Labs;

namespace PgCluster.Tests.Integration.Clients;

[Trait("Run", "all")]
public sealed class ClientCheckTests(ClientLab lab) : IClassFixture<ClientLab>
{
    private static CancellationToken Token => ClusterLab.Token;

    [Fact]
    public async Task A_check_commits_through_every_pooler_and_an_idle_cluster_does_not()
    {
        // Every commit that writes takes a transaction ID, so the next ID counts them.
        const string NextId = "SELECT pg_snapshot_xmax(pg_current_snapshot())::text";
        await lab.UntilServedAsync();
        var primary = await lab.PrimaryAsync();
        var before = long.Parse(await lab.AskAsync(primary, NextId), null);

        var checks = await lab.CheckClientsAsync();

        var after = await lab.AskAsync(primary, NextId);
        Assert.InRange(long.Parse(after, null) - before, 2 * lab.Config.Poolers.Count, 100);
        Assert.Matches(
            "a client commits through the poolers .*; this machine commits through pooler",
            checks.Single(check => check.Name == ClientCheckup.Probe).Evidence);

        // Now the idle cluster must take no ID. After the work of an earlier test, the probe commits once more, and autovacuum would take
        // IDs to analyze tables and catalogs. The test waits for that commit and analyzes everything itself.
        await Task.Delay(ProbeTiming.Busy * 2, Token);
        foreach (var database in (string[])["app", "postgres", "template1"])
        {
            await lab.RunInAsync(database, "ANALYZE");
        }

        after = await lab.AskAsync(primary, NextId);
        await Task.Delay(ProbeTiming.Idle + ProbeTiming.Busy, Token);
        Assert.Equal(after, await lab.AskAsync(primary, NextId));
    }

    [Fact]
    public async Task Failing_clients_are_named_without_their_data()
    {
        const string Error = "42501 insufficient_privilege";
        await using var writers = lab.Start("pg02", ClientLab.Insert);
        await using var readers = lab.Start("pg01", "SELECT 1", pauseMs: 5);
        await Task.Delay(TimeSpan.FromSeconds(20), Token);

        await lab.RunInAppAsync("REVOKE INSERT ON orders FROM web");

        var failed = await lab.UntilAsync(ClientCheckup.Errors, CheckStatus.Failed);
        Assert.Matches($@"^clients of role web in database app are failing at server pg0\d since \S+ \S+: {Error}$", failed.Evidence);
        var metrics = await MetricsAsync(await lab.PrimaryAsync());
        Assert.Contains($"database=\"app\",role=\"web\",error=\"{Error}\"", metrics, StringComparison.Ordinal);
        await lab.RunInAppAsync("GRANT INSERT ON orders TO web");
        await lab.UntilServedAsync();
    }

    [Fact]
    public async Task A_small_role_fails_the_check_beside_a_busy_one()
    {
        await lab.RunInAppAsync("CREATE ROLE billing LOGIN PASSWORD 'x'; GRANT SELECT ON orders TO billing");
        await using var writers = lab.Start("pg01", ClientLab.Insert, pauseMs: 10);
        var login = lab.LoginAt("pg02") + ";Username=billing";
        await using var billing = new Application(login, "SELECT FROM orders LIMIT 1", clients: 1, TimeSpan.FromMilliseconds(400));

        // 38 statements with a pause of 400 ms take 15 s.
        await Poll.UntilAsync("the role has worked for 15 s", () => Task.FromResult(billing.Successes > 38), TimeSpan.FromMinutes(1));

        await lab.RunInAppAsync("REVOKE SELECT ON orders FROM billing");

        var failed = await lab.UntilAsync(ClientCheckup.Errors, CheckStatus.Failed);
        Assert.Matches("^clients of role billing in database app are failing .* 42501 insufficient_privilege$", failed.Evidence);
        await lab.RunInAppAsync("GRANT SELECT ON orders TO billing");
        await lab.UntilServedAsync();
    }

    [Fact]
    public async Task Clients_whose_statements_no_longer_finish_fail_the_check()
    {
        const string Define = "CREATE OR REPLACE FUNCTION search() RETURNS void LANGUAGE sql AS ";
        await lab.RunInAppAsync(Define + "'SELECT pg_sleep(0)'");

        // PostgreSQL 15 reports a session's commits only after it has used a table.
        await using var clients = lab.Start("pg02", "SELECT search() FROM orders WHERE id = 1", clients: 4, pauseMs: 5);
        await Task.Delay(TimeSpan.FromSeconds(20), Token);

        await lab.RunInAppAsync(Define + "'SELECT pg_sleep(50)'");

        var failed = await lab.UntilAsync(ClientCheckup.Errors, CheckStatus.Failed);
        Assert.EndsWith("their statements do not finish", failed.Evidence, StringComparison.Ordinal);
        await lab.RunInAppAsync(Define + "'SELECT pg_sleep(0)'");
        await lab.RunInAppAsync("SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'PgSleep'");
        await lab.UntilServedAsync();
    }

    [Fact]
    public async Task Server_connections_that_a_client_has_left_read_only_fail_the_check()
    {
        await using var writers = lab.Start("pg02", ClientLab.Insert);
        await using (lab.Start("pg02", "SET SESSION CHARACTERISTICS AS TRANSACTION READ ONLY"))
        {
            var failed = await lab.UntilAsync(ClientCheckup.Errors, CheckStatus.Failed, "25006");
            Assert.EndsWith("25006 read_only_sql_transaction", failed.Evidence, StringComparison.Ordinal);
        }

        await lab.ConsoleAsync("pg02", "RECONNECT");
        await lab.UntilServedAsync();
    }

    [Fact]
    public async Task A_changed_password_is_an_outage_at_the_pooler_although_one_worker_keeps_its_session()
    {
        await using var worker = lab.Start("pg03", "SELECT 1", clients: 1, pauseMs: 1000);
        await using var clients = lab.Start("pg03", "SELECT 1", keepsSession: false);
        await Task.Delay(TimeSpan.FromSeconds(15), Token);

        await lab.RunInAppAsync("ALTER ROLE web PASSWORD 'y'");

        try
        {
            // The server refuses the pooler's own logins too, and may report that first.
            var failed = await lab.UntilAsync(ClientCheckup.Errors, CheckStatus.Failed, "authentication failed$");
            Assert.Contains("role web in database app are failing at pooler pg03 ", failed.Evidence, StringComparison.Ordinal);
        }
        finally
        {
            await lab.RunInAppAsync("ALTER ROLE web PASSWORD 'x'");
        }

        await lab.UntilServedAsync();
    }

    [Fact]
    public async Task Wrong_passwords_and_errors_of_a_working_application_fail_no_check()
    {
        await using var writers = lab.Start("pg01", ClientLab.Insert, pauseMs: 20);
        await using var duplicates = lab.Start("pg01", "INSERT INTO orders VALUES (1)");
        await using var typos = lab.Start("pg02", "SELECT missing FROM orders", clients: 1, pauseMs: 500);
        await using var guesses = new Application(lab.LoginAt("pg01", "wrong"), "SELECT 1", clients: 1, TimeSpan.FromMilliseconds(300));

        await lab.UntilAsync(ClientCheckup.Errors, CheckStatus.Warning);
        await Task.Delay(TimeSpan.FromSeconds(5), Token);

        Assert.DoesNotContain(await lab.CheckClientsAsync(), check => check.Status == CheckStatus.Failed);
        Assert.All([duplicates, typos, guesses], application => Assert.InRange(application.Errors.Values.Sum(), 10, int.MaxValue));
    }

    [Fact]
    public async Task No_check_fails_during_a_planned_failover()
    {
        await lab.UntilServedAsync();
        await using var writers = lab.Start("app", ClientLab.Insert);
        var failover = (await lab.Cluster.PrepareAsync(new FailoverRequest(), Token)).RunAsync(null, Token);
        List<Task<IReadOnlyList<PreflightCheck>>> runs = [];
        while (!failover.IsCompleted && runs.Count < 4)
        {
            runs.Add(lab.Cluster.CheckAsync(Token));
            await Task.Delay(TimeSpan.FromMilliseconds(300), Token);
        }

        Assert.Equal(OperationOutcome.Succeeded, (await failover).Outcome);
        Assert.DoesNotContain((await Task.WhenAll(runs)).SelectMany(checks => checks), check => check.Status == CheckStatus.Failed);
        Assert.Empty(writers.Errors);
    }

    [Fact]
    public async Task A_full_pooler_fails_the_probe()
    {
        await using var held = new NpgsqlConnection(lab.LoginAt("pg02") + ";Pooling=false");
        await held.OpenAsync(Token);

        await lab.ConsoleAsync("pg02", "SET max_client_conn = 1");

        var failed = await lab.UntilAsync(ClientCheckup.Probe, CheckStatus.Failed);
        Assert.Matches("through pooler pg02 since .*max_client_conn", failed.Evidence);
        Assert.Equal("pg02", failed.Node);
        await lab.ConsoleAsync("pg02", $"SET max_client_conn = {ProductionTemplate.MaxClients}");
        await lab.UntilServedAsync();
    }

    [Fact]
    public async Task Commits_that_no_standby_confirms_fail_the_probe_and_occupy_one_connection_for_each_pooler()
    {
        var primary = await lab.PrimaryAsync();
        var senders = (await lab.AskAsync(primary, "SELECT string_agg(pid::text, ' ') FROM pg_stat_replication")).Split(' ')
            .Select(pid => ProcessIdentity.Find(int.Parse(pid, null))!.Value).ToList();
        senders.ForEach(sender => sender.Signal(UnixSignal.Stop));
        try
        {
            var failed = await lab.UntilAsync(ClientCheckup.Probe, CheckStatus.Failed);
            await lab.CheckClientsAsync();

            Assert.EndsWith("the commit did not finish within 2s", failed.Evidence, StringComparison.Ordinal);
            var waiting = await lab.AskAsync(primary, "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep'");
            Assert.Equal($"{lab.Config.Poolers.Count}", waiting);
        }
        finally
        {
            senders.ForEach(sender => sender.Signal(UnixSignal.Continue));
        }

        await lab.UntilServedAsync();
    }

    [Fact]
    public async Task A_cluster_without_the_role_says_so_and_fails_no_check()
    {
        await lab.RunAsync($"ALTER ROLE {ProbeRole.Name} NOLOGIN");

        var checks = await lab.CheckClientsAsync();

        await lab.RunAsync($"ALTER ROLE {ProbeRole.Name} LOGIN");
        var probe = Assert.Single(checks, check => check.Name == ClientCheckup.Probe);
        Assert.Equal(CheckStatus.Warning, probe.Status);
        Assert.Contains("Update-PgCluster", probe.Remedy, StringComparison.Ordinal);
        await lab.UntilServedAsync();
    }

    private async Task<string> MetricsAsync(string node)
    {
        var tls = lab.Config.Tls;
        using var handler = new SocketsHttpHandler { SslOptions = GrpcCertificates.ForClient(new(tls.CaFile, tls.CertFile, tls.KeyFile)) };
        using var http = new HttpClient(handler);
        return await http.GetStringAsync(new Uri($"https://{lab.Config.Node(node).Http}/metrics"), Token);
    }
}
