using Npgsql;

namespace PgCluster.Adapters.Postgres;

/// <summary>
/// Moves the WAL position of a primary before its planned shutdown, so that the standbys receive little WAL while the clients wait.
/// </summary>
internal static class SegmentPreparation
{
    // A standby that reconnects receives the current segment again from its start, and synchronous commits wait for that.
    private const string ShouldSwitch = """
        SELECT CASE WHEN pg_is_in_recovery() OR current_setting('archive_mode') <> 'off' THEN false
          ELSE has_function_privilege('pg_switch_wal()', 'EXECUTE')
            AND (pg_walfile_name_offset(pg_current_wal_lsn())).file_offset > 2 * 1024 * 1024 END
        """;

    // With an archive, the shutdown fills the rest of the segment, and the standbys must receive it. So the segment is filled in advance,
    // except for 1 MiB for the commits until the pause. A message occupies just under 64 KiB.
    private const string Fill = """
        SELECT count(pg_logical_emit_message(true, 'pgcluster', repeat('0', 65000)))::text
        FROM generate_series(1, CASE WHEN pg_is_in_recovery() OR current_setting('archive_mode') = 'off' THEN 0
          ELSE (pg_size_bytes(current_setting('wal_segment_size')) - (pg_walfile_name_offset(pg_current_wal_insert_lsn())).file_offset)
            / 65536 - 16 END)
        """;

    public static async Task RunAsync(ServerInstance server, ServerSql db, CancellationToken cancellationToken)
    {
        // PostgreSQL checks the privilege on a function even in a branch that is not taken, so this needs two statements.
        if (await db.RunAsync(ShouldSwitch, cancellationToken, Timeout.InfiniteTimeSpan) == "True")
        {
            await db.RunAsync("SELECT pg_switch_wal()::text", cancellationToken, Timeout.InfiniteTimeSpan);
        }
        else if (await FillAsync(server, db, cancellationToken))
        {
            // A rollback does not flush its WAL, and the standbys receive only flushed WAL.
            await db.RunAsync("CHECKPOINT", cancellationToken, Timeout.InfiniteTimeSpan);
        }
    }

    /// <summary>Returns true if WAL was written. The transaction is rolled back, so that logical decoding never delivers it.</summary>
    private static async Task<bool> FillAsync(ServerInstance server, ServerSql db, CancellationToken cancellationToken)
    {
        try
        {
            await using var connection = await db.OpenAsync(cancellationToken);
            await using var rolledBack = await connection.BeginTransactionAsync(cancellationToken);
            return await PostgresConnection.ScalarAsync(connection, Fill, cancellationToken) != "0";
        }
        catch (PostgresException e) when (e.SqlState == PostgresErrorCodes.InsufficientPrivilege)
        {
            return false;
        }
        catch (Exception e) when (e is NpgsqlException or TimeoutException)
        {
            throw server.Unavailable("is not responding", e);
        }
    }
}
