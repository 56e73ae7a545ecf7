using System.Text.RegularExpressions;
using Npgsql;
using PgCluster.Engine.Features.Clients;
using PgCluster.Tests.Integration.Fixtures;
using PgCluster.Tests.Integration.Labs;
using PgCluster.Tests.Integration.Settings.Logins;

namespace PgCluster.Tests.Integration.Clients;

/// <summary>A cluster with the poolers of a real host, and a table of orders for the role web.</summary>
public sealed class ClientLab : LoginLab
{
    internal const string Insert = "INSERT INTO orders (note) VALUES ('private data')";

    internal static readonly TimeSpan Detection = TimeSpan.FromSeconds(30);

    /// <summary>In the shipped mode, commits stop waiting for a missing standby before the probe counts as failed.</summary>
    protected override Dictionary<string, string> Settings => new() { ["synchronous.mode"] = "protection" };

    public override async ValueTask InitializeAsync()
    {
        await base.InitializeAsync();
        await RunAsync("CREATE ROLE web LOGIN PASSWORD 'x'");
        await RunInAppAsync("""
            CREATE TABLE orders (id serial PRIMARY KEY, note text); INSERT INTO orders (note) VALUES ('first');
            GRANT ALL ON orders, orders_id_seq TO web
            """);
    }

    internal string LoginAt(string pooler, string password = "x") =>
        $"{ConnectionString(pooler)};Username=web;Password={password};SSL Mode=Require";

    internal Application Start(string pooler, string sql, int clients = 2, int pauseMs = 100, bool keepsSession = true) =>
        new(LoginAt(pooler), sql, clients, TimeSpan.FromMilliseconds(pauseMs), keepsSession);

    internal Task RunInAppAsync(string sql) => RunInAsync("app", sql);

    internal async Task RunInAsync(string database, string sql)
    {
        await using var connection = await ConnectAsync(await PrimaryAsync(), Config.Postgres.User, database);
        await using var command = new NpgsqlCommand(sql, connection);
        await command.ExecuteNonQueryAsync(Token);
    }

    internal Task ConsoleAsync(string name, params string[] commands)
    {
        var pooler = Config.Poolers.Single(one => one.Name == name);
        var login = $"host={pooler.SocketDirectory} port={pooler.Port} user={pooler.User} dbname=pgbouncer";
        return NodeFaults.RunAsync(this, "psql", [login, .. commands.Select(command => "-Xc" + command)]);
    }

    internal Task<IReadOnlyList<PreflightCheck>> CheckClientsAsync() =>
        Cluster.CheckSelectedAsync([ClientCheckup.Probe, ClientCheckup.Errors], null, Token);

    /// <summary>
    /// Waits until a check of that name has the status, and evidence that matches the pattern. One outage can fail a check at a server and
    /// at a pooler, in either order.
    /// </summary>
    internal async Task<PreflightCheck> UntilAsync(string name, CheckStatus status, string pattern = "")
    {
        IReadOnlyList<PreflightCheck> checks = [];
        try
        {
            await Poll.UntilAsync($"{name} is {status} /{pattern}/", IsReportedAsync, Detection);
        }
        catch (TimeoutException e)
        {
            throw new TimeoutException($"{e.Message} Last seen: {string.Join("; ", checks)}", e);
        }

        return checks.First(IsExpected);

        async Task<bool> IsReportedAsync()
        {
            checks = await CheckClientsAsync();
            return checks.Any(IsExpected);
        }

        bool IsExpected(PreflightCheck check) => check.Name == name && check.Status == status && Regex.IsMatch(check.Evidence, pattern);
    }

    internal async Task UntilServedAsync()
    {
        await UntilAsync(ClientCheckup.Probe, CheckStatus.Passed);
        await UntilAsync(ClientCheckup.Errors, CheckStatus.Passed);
    }
}
