using Npgsql;

namespace PgCluster.Switchover;

/// <summary>
/// The sessions of a move are replica sessions, in which only event triggers that are ENABLE ALWAYS or ENABLE REPLICA fire. In the inactive
/// database these are muted, like <see cref="ReplicaTriggers"/>, because their writes would make the two databases differ.
/// </summary>
internal static class EventTriggers
{
    /// <summary>
    /// The names of the application's event triggers that fire in this session: those that are ENABLE ALWAYS, and those whose mode matches
    /// session_replication_role. The triggers of the move and of extensions are omitted.
    /// </summary>
    internal const string Firing = $"""
        SELECT e.evtname::text FROM pg_event_trigger e WHERE e.evtname !~ '^{RefusalTriggers.Name}'
          AND e.evtenabled IN ('A', CASE current_setting('session_replication_role') WHEN 'replica' THEN 'R' ELSE 'O' END::"char")
          AND NOT EXISTS (SELECT FROM pg_depend d WHERE d.classid = 'pg_event_trigger'::regclass AND d.objid = e.oid AND d.deptype = 'e')
        ORDER BY 1
        """;

    /// <summary>
    /// Disables the triggers of <see cref="Firing"/>, in a transaction that will be rolled back. If there are any, a second session waits
    /// for that rollback. Only PostgreSQL 17 and later could turn them off without a lock.
    /// </summary>
    internal const string DisableUntilRollback = $"""
        DO $disable$ DECLARE name text; BEGIN
          FOR name IN {Firing} LOOP EXECUTE format('ALTER EVENT TRIGGER %I DISABLE', name); END LOOP;
        END $disable$
        """;

    private const string UndoTable = $"{CatalogReader.OwnSchema}.muted_event_triggers";

    // Mute and Restore are queries that return the statements to run. Mute alters the triggers before it creates the undo table, because
    // CREATE TABLE would fire them, and ALTER EVENT TRIGGER does not.
    private const string Mute = $"""
        SELECT string_agg(format('ALTER EVENT TRIGGER %I %s;', evtname, CASE evtenabled WHEN 'A' THEN 'ENABLE' ELSE 'DISABLE' END), '')
          || 'CREATE TABLE IF NOT EXISTS {UndoTable} (name text PRIMARY KEY, always boolean NOT NULL); INSERT INTO {UndoTable} VALUES '
          || string_agg(format('(%L, %L)', evtname, evtenabled = 'A'), ', ') || ' ON CONFLICT DO NOTHING'
        FROM pg_event_trigger WHERE evtenabled IN ('A', 'R') AND evtname !~ '^{RefusalTriggers.Name}' AND pg_has_role(evtowner, 'USAGE')
        """;

    private const string Restore = $"""
        SELECT string_agg(format('ALTER EVENT TRIGGER %I ENABLE %s;', name, CASE WHEN always THEN 'ALWAYS' ELSE 'REPLICA' END), '')
        FROM {UndoTable} JOIN pg_event_trigger ON evtname = name
        """;

    internal static Task MuteAsync(NpgsqlConnection connection, CancellationToken cancellationToken) =>
        Sql.ExecuteGeneratedAsync(connection, Mute, cancellationToken);

    internal static async Task RestoreAsync(NpgsqlConnection connection, CancellationToken cancellationToken)
    {
        if (await ReadRestoreAsync(connection, cancellationToken).ConfigureAwait(false) is { } statements)
        {
            await Sql.ExecuteAsync(connection, $"{statements} DELETE FROM {UndoTable}", cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>The statements that restore the muted triggers; null if none is muted.</summary>
    internal static async Task<string?> ReadRestoreAsync(NpgsqlConnection connection, CancellationToken cancellationToken)
    {
        if (!await Sql.HasTableAsync(connection, UndoTable, cancellationToken).ConfigureAwait(false))
        {
            return null;
        }

        return await Sql.ScalarAsync(connection, Restore, cancellationToken).ConfigureAwait(false);
    }
}
