using System.Globalization;
using Npgsql;
using PgCluster.Client;
using PgCluster.Engine.Cluster;

namespace PgCluster.Bench.Failover;

/// <summary>What a production server does besides the writers: it has dirty pages, archives its WAL and runs reports.</summary>
/// <param name="dirtyMegabytes">The pages that are changed before each round; 0 for none.</param>
internal sealed class Workload(PlaygroundInfo playground, int dirtyMegabytes, bool archives)
{
    private const int PagesPerMegabyte = 128;

    /// <summary>Configures and restarts the servers, and creates the table whose pages are changed.</summary>
    /// <param name="cluster">The connection to the agents; null if the playground has none.</param>
    public async Task PrepareAsync(ClusterConnection? cluster, CancellationToken cancellationToken)
    {
        if (dirtyMegabytes == 0 && !archives)
        {
            return;
        }

        foreach (var server in playground.Servers)
        {
            var archive = Path.GetDirectoryName(server.DataDirectory) + "/archive";
            string[] settings =
            [
                string.Create(CultureInfo.InvariantCulture, $"shared_buffers = '{32 + (dirtyMegabytes * 9 / 8)}MB'"),
                "max_wal_size = '4GB'",
                .. archives ? ["archive_mode = on", $"archive_command = 'mkdir -p {archive} && cp %p {archive}/%f'"] : (string[])[],
            ];
            foreach (var setting in settings)
            {
                await RunAsync(server.Uri, $"ALTER SYSTEM SET {setting}", cancellationToken);
            }

            await (cluster is null ? RestartAsync(server, cancellationToken) : Task.CompletedTask);
        }

        if (cluster is not null)
        {
            await (await cluster.PrepareAsync(new RestartRequest { Actor = "bench" }, cancellationToken)).RunAsync(null, cancellationToken);
        }

        // One row on each page, so that an update changes many pages and writes little WAL.
        await RunAsync(
            playground.ClientUri,
            string.Create(
                CultureInfo.InvariantCulture,
                $"CREATE TABLE pages WITH (fillfactor = 10, autovacuum_enabled = off) AS "
                    + $"SELECT n, repeat('x', 420) AS filler FROM generate_series(1, {dirtyMegabytes * PagesPerMegabyte}) AS n"),
            cancellationToken);
    }

    /// <summary>Changes every page, and waits until the standbys have replayed that.</summary>
    public async Task DirtyAsync(CancellationToken cancellationToken)
    {
        if (dirtyMegabytes == 0)
        {
            return;
        }

        await RunAsync(playground.ClientUri, "UPDATE pages SET n = n + 1", cancellationToken);
        var written = await RunAsync(playground.ClientUri, "SELECT pg_current_wal_flush_lsn()::text", cancellationToken);
        var hasReplayed = $"SELECT NOT pg_is_in_recovery() OR pg_last_wal_replay_lsn() >= '{written}'";
        foreach (var server in playground.Servers)
        {
            while (await RunAsync(server.Uri, hasReplayed, cancellationToken) is not true)
            {
                await Task.Delay(100, cancellationToken);
            }
        }
    }

    /// <summary>
    /// Starts a report through the pooler, and one on each standby that blocks its replay. Returns the task of the report on the primary,
    /// which must succeed.
    /// </summary>
    public async Task<Task> StartReportsAsync(int seconds, IEnumerable<string> standbys, CancellationToken cancellationToken)
    {
        var sleep = string.Create(CultureInfo.InvariantCulture, $"SELECT pg_sleep({seconds})");
        await RunAsync(playground.ClientUri, "CREATE TABLE reported AS SELECT 1 AS n", cancellationToken);
        await Task.Delay(500, cancellationToken);
        var onPrimary = RunAsync(playground.ClientUri, sleep, cancellationToken);
        await Task.Delay(2000, cancellationToken);
        foreach (var server in playground.Servers.Where(s => standbys.Contains(s.Name)))
        {
            var uri = LibpqUri.Parse(server.Uri).ToConnectionString();
            uri.Database = LibpqUri.Parse(playground.ClientUri).Database;

            // The failover may cancel these.
            _ = RunAsync(uri, $"{sleep}, (SELECT count(*) FROM reported)", cancellationToken);
        }

        await Task.Delay(500, cancellationToken);
        await RunAsync(playground.ClientUri, "DROP TABLE reported", cancellationToken);
        return onPrimary;
    }

    private static Task<object?> RunAsync(string uri, string sql, CancellationToken cancellationToken) =>
        RunAsync(LibpqUri.Parse(uri).ToConnectionString(), sql, cancellationToken);

    private static async Task<object?> RunAsync(NpgsqlConnectionStringBuilder settings, string sql, CancellationToken cancellationToken)
    {
        (settings.Pooling, settings.CommandTimeout) = (false, 0);
        await using var connection = new NpgsqlConnection(settings.ConnectionString);
        await connection.OpenAsync(cancellationToken);
        await using var command = new NpgsqlCommand(sql, connection);
        return await command.ExecuteScalarAsync(cancellationToken);
    }

    private async Task RestartAsync(PlaygroundServer server, CancellationToken cancellationToken)
    {
        await using var local = ByHand.Manage(playground, server);
        await local.Process.StopAsync(ShutdownMode.Fast, cancellationToken);
        await local.Process.StartAsync(cancellationToken);
    }
}
