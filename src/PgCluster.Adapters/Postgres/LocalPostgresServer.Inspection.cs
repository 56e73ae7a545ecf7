using System.Text.Json;
using Npgsql;
using PgCluster.Engine.Nodes;

namespace PgCluster.Adapters.Postgres;

/// <content>Facts for the checks of a cluster.</content>
internal sealed partial class LocalPostgresServer
{
    private readonly DurabilityProbe _durability = new();

    public async Task<IReadOnlyList<string>> GetUnloggedTablesAsync(CancellationToken cancellationToken)
    {
        const string Databases = "SELECT json_agg(datname ORDER BY datname)::text FROM pg_database WHERE datallowconn AND NOT datistemplate";

        // Only what lies on disk costs a look at its files.
        const string Unlogged = """
            SELECT string_agg(format('%s.%I.%I', current_database(), n.nspname, c.relname), E'\n' ORDER BY n.nspname, c.relname)
            FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
            WHERE c.relpersistence = 'u' AND c.relkind IN ('r', 'S') AND pg_relation_size(c.oid) > 0
            """;
        var json = await RunSqlAsync(Databases, _options.ConnectTimeout, cancellationToken).ConfigureAwait(false);
        var tables = new List<string>();
        foreach (var database in JsonDocument.Parse(json!).RootElement.EnumerateArray().Select(d => d.GetString()!))
        {
            var sql = new PostgresConnection(_options with { Database = database }, _time, _logger);
            await using (sql.ConfigureAwait(false))
            {
                try
                {
                    tables.AddRange((await sql.ScalarAsync(Unlogged, _options.ConnectTimeout, cancellationToken).ConfigureAwait(false))?.Split('\n') ?? []);
                }
                catch (Exception e) when (e is NpgsqlException or TimeoutException)
                {
                    // One that the agent may not enter says nothing against the others.
                    PostgresLog.NotEntered(_logger, _options.NodeName, database, e.Message);
                }
            }
        }

        return tables;
    }

    /// <summary>Completes a regular probe.</summary>
    /// <param name="json">The result of <see cref="ProbeQuery.Sql"/>.</param>
    private async Task<PostgresStatus> WithChecksAsync(PostgresStatus status, string json, CancellationToken cancellationToken) => status with
    {
        DurabilityGaps = await _durability.ReadAsync(json, status, sql => AskIfAllowedAsync(_sql, sql, cancellationToken)).ConfigureAwait(false),
    };

    private async Task<string?> AskIfAllowedAsync(PostgresConnection connection, string sql, CancellationToken cancellationToken)
    {
        try
        {
            return await connection.ScalarAsync(sql, _options.ConnectTimeout, cancellationToken).ConfigureAwait(false);
        }
        catch (PostgresException e) when (e.SqlState == PostgresErrorCodes.InsufficientPrivilege)
        {
            return null;
        }
    }
}
