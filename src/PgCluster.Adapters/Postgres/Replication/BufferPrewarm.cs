using System.Globalization;
using System.Text.Json;
using Npgsql;

namespace PgCluster.Adapters.Postgres;

/// <summary>Loads the pages that the primary has in its shared buffers into the local standby, with the extension pg_prewarm.</summary>
internal sealed class BufferPrewarm(ServerInstance server, ServerSql db, UpstreamAddress primary)
{
    private const int BytesPerRead = 4 << 20;
    private const int RangesPerStatement = 2000;

    private const string Databases =
        "SELECT json_object_agg(oid, datname)::text FROM pg_database WHERE datallowconn AND NOT datistemplate";

    private const string Schema = "SELECT extnamespace::regnamespace::text FROM pg_extension WHERE extname = 'pg_prewarm'";

    /// <summary>See <see cref="Engine.Ports.IServerQueries.PrewarmAsync"/>.</summary>
    public async Task<long?> RunAsync(CancellationToken cancellationToken)
    {
        BufferList? buffers = null;
        long? pages = null;
        foreach (var database in JsonElement.Parse(await db.RunAsync(Databases, cancellationToken) ?? "{}").EnumerateObject())
        {
            var options = server.Options with { Database = database.Value.GetString()! };
            await using var local = new PostgresConnection(options, server.Time, server.Logger);
            if (await FindSchemaAsync(local, options, cancellationToken) is not { } schema)
            {
                continue;
            }

            try
            {
                buffers ??= await ReadBuffersAsync(options, schema, cancellationToken);
                pages ??= 0;
                foreach (var ranges in buffers.RangesOf(uint.Parse(database.Name, CultureInfo.InvariantCulture)).Chunk(RangesPerStatement))
                {
                    var loaded = await local.ScalarAsync(Load(schema, ranges), Timeout.InfiniteTimeSpan, cancellationToken);
                    pages += long.Parse(loaded ?? "0", CultureInfo.InvariantCulture);
                }
            }
            catch (Exception e) when (e is NpgsqlException or TimeoutException)
            {
                throw server.Unavailable($"could not prewarm database {options.Database}", e);
            }
        }

        return pages;
    }

    // A relation may have been dropped or truncated since. A standby cannot read unlogged relations.
    private static string Load(string schema, IEnumerable<(uint Tablespace, uint FileNode, uint First, uint Last)> ranges)
    {
        var rows = ranges.Select(r => string.Create(CultureInfo.InvariantCulture, $"({r.Tablespace},{r.FileNode},{r.First},{r.Last})"));
        return $"""
            WITH ranges AS MATERIALIZED (
              SELECT c.oid, low, least(high, pg_relation_size(c.oid) / current_setting('block_size')::int - 1) AS high
              FROM (VALUES {string.Join(',', rows)}) AS v (space, node, low, high)
              JOIN pg_class c ON c.oid = pg_filenode_relation(space::oid, node::oid)
              WHERE c.relpersistence = 'p' AND has_table_privilege(c.oid, 'SELECT'))
            SELECT sum({schema}.pg_prewarm(oid::regclass, 'buffer'::text, 'main'::text, low::bigint, high::bigint))::text
            FROM ranges WHERE low <= high
            """;
    }

    /// <summary>The schema of the extension; null if it is not installed, or the agent may not connect to the database.</summary>
    private async Task<string?> FindSchemaAsync(PostgresConnection local, LocalPostgresOptions options, CancellationToken cancellationToken)
    {
        try
        {
            return await local.ScalarAsync(Schema, options.ConnectTimeout, cancellationToken);
        }
        catch (Exception e) when (e is NpgsqlException or TimeoutException)
        {
            PostgresLog.NotEntered(server.Logger, options.NodeName, options.Database, e.Message);
            return null;
        }
    }

    private async Task<BufferList> ReadBuffersAsync(LocalPostgresOptions options, string schema, CancellationToken cancellationToken)
    {
        await using var source = new PostgresConnection(
            options with { Host = primary.Host, Port = primary.Port, Password = null }, server.Time, server.Logger, isElsewhere: true);
        await source.ScalarAsync($"SELECT {schema}.autoprewarm_dump_now()", Timeout.InfiniteTimeSpan, cancellationToken);
        var buffers = new BufferList();
        for (long offset = 0; ; offset += BytesPerRead)
        {
            var read = string.Create(
                CultureInfo.InvariantCulture,
                $"SELECT encode(pg_read_binary_file('autoprewarm.blocks', {offset}, {BytesPerRead}, false), 'escape')");
            if (await source.ScalarAsync(read, Timeout.InfiniteTimeSpan, cancellationToken) is not { Length: > 0 } part)
            {
                return buffers;
            }

            buffers.Add(part);
        }
    }
}
