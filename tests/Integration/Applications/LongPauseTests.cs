using System.Diagnostics;
using Npgsql;
using PgCluster.Tests.Integration.Labs;

namespace PgCluster.Tests.Integration.Applications;

/// <summary>Clients that open a connection during the pause of a planned failover whose steps use all of their time.</summary>
[Trait("Run", "all")]
public sealed class LongPauseTests
{
    private const string Role = "web";
    private const string Password = "x";
    private const int PoolSize = 4;

    // With several addresses, Npgsql cannot wait for the whole pause. A move between sites takes about half of this time.
    private static readonly TimeSpan WaitWithSeveralHosts = TimeSpan.FromSeconds(8);

    private static CancellationToken Token => ClusterLab.Token;

    [Fact]
    public async Task Drivers_wait_for_a_connection_during_a_long_pause()
    {
        DriverWaits.SkipUnlessInstalled();
        await using var lab = new ClusterLab();
        await lab.InitializeAsync();
        await CreateRoleAndTableAsync(lab);

        await using var threeHosts = await OpenUsedSourceAsync(lab, "pg01", "pg02", "pg03");
        await using var twoHosts = await OpenUsedSourceAsync(lab, "pg01", "pg02");
        await using var oneHost = await OpenUsedSourceAsync(lab, "pg01");

        // The role has not used this pooler, so its logins wait for a server connection.
        var libpqString = await GetStringAsync(lab, ClientDriver.Libpq, "app");
        var jdbcString = await GetStringAsync(lab, ClientDriver.Jdbc, "app");
        var npgsqlString = await GetStringAsync(lab, ClientDriver.Npgsql, "app");

        var poolers = await lab.Cluster.GetPoolersAsync(Token);
        var pause = lab.Config.Failover.PauseTimeout + lab.Config.Failover.MigrateTimeout;
        var began = Stopwatch.GetTimestamp();
        await Task.WhenAll(poolers.Select(pooler => lab.Cluster.Poolers.SuspendAsync(pooler, "it", timeout: null, expiry: pause, Token)));
        var nearExpiry = Task.Delay(pause - WaitWithSeveralHosts, Token);
        await using var libpq = new DriverWriters(ClientDriver.Libpq, libpqString, Password);
        await using var jdbc = new DriverWriters(ClientDriver.Jdbc, jdbcString, Password);
        await using var npgsql = new DriverWriters(ClientDriver.Npgsql, npgsqlString, Password);
        var beyondPoolSize = RequestAsync(oneHost, PoolSize + 1);

        // Npgsql has forgotten the servers' states by then, and queries them when it opens a pooled connection.
        await nearExpiry;
        var requestErrors = await Task.WhenAll(beyondPoolSize, RequestAsync(threeHosts, count: 1), RequestAsync(twoHosts, count: 1));

        List<string> errors = [.. requestErrors.SelectMany(ofSource => ofSource)];
        var primary = lab.Config.Node(await lab.PrimaryAsync());
        foreach (var writers in (DriverWriters[])[libpq, jdbc, npgsql])
        {
            var committed = await writers.UntilAllWriteAsync(primary.Host, primary.Port, began);
            Assert.True(Stopwatch.GetElapsedTime(began, committed) >= pause, "the pause has ended early");
            errors.AddRange(writers.Errors.Select(error => $"{writers.Driver}: {error}"));
        }

        Assert.True(errors.Count == 0, string.Join('\n', errors.Distinct()));
    }

    private static async Task CreateRoleAndTableAsync(ClusterLab lab)
    {
        await lab.SqlAsync(await lab.PrimaryAsync(), $"CREATE ROLE {Role} LOGIN PASSWORD '{Password}'");
        await using var source = NpgsqlDataSource.Create(lab.ConnectionString("app"));
        await using var create = source.CreateCommand($"{DriverWriters.CreateTable}; GRANT ALL ON driver_writes TO {Role}");
        await create.ExecuteNonQueryAsync(Token);

        // The check waits until the poolers have loaded the role.
        await lab.Cluster.CheckAsync(Token);
    }

    private static async Task<string> GetStringAsync(ClusterLab lab, ClientDriver driver, params string[] poolers)
    {
        var (text, _) = await lab.Cluster.GetConnectionStringAsync(
            driver, database: null, Role, caFile: null, readOnly: false, poolers, site: null, Token);
        return text;
    }

    /// <summary>A data source that has idle connections to each pooler, because it has served more requests than one pool can.</summary>
    private static async Task<NpgsqlDataSource> OpenUsedSourceAsync(ClusterLab lab, params string[] poolers)
    {
        var text = await GetStringAsync(lab, ClientDriver.Npgsql, poolers);
        var source = NpgsqlDataSource.Create($"{text};Password={Password};Maximum Pool Size={PoolSize}");
        List<NpgsqlConnection> connections = [];
        while (connections.Count < PoolSize * poolers.Length)
        {
            connections.Add(await source.OpenConnectionAsync(Token));
        }

        connections.ForEach(connection => connection.Dispose());
        return source;
    }

    /// <summary>Runs requests at the same time, and returns their errors.</summary>
    private static async Task<IEnumerable<string>> RequestAsync(NpgsqlDataSource source, int count)
    {
        var errors = await Task.WhenAll(Enumerable.Range(0, count).Select(async _ =>
        {
            var began = Stopwatch.GetTimestamp();
            await using var command = source.CreateCommand("SELECT 1");
            var error = await Record.ExceptionAsync(() => command.ExecuteScalarAsync(Token));
            var host = new NpgsqlConnectionStringBuilder(source.ConnectionString).Host;
            return error is null ? null : $"{host}, after {Stopwatch.GetElapsedTime(began)}: {error.Message}";
        }));
        return errors.OfType<string>();
    }
}
