using Npgsql;

namespace PgCluster.Switchover;

/// <summary>
/// Keeps a database that was left from getting new tables, whose writers no trigger would refuse. Only a superuser can make an event
/// trigger.
/// </summary>
internal static class NewTableRefusal
{
    private const string Function = $"{CatalogReader.OwnSchema}.refuse_table";

    /// <summary>
    /// Refuses from the flip on every table that would have been moved. Whoever makes one locks the pointer's row, so weakly that only the
    /// flip minds: either the flip sees the maker, or the maker waits and sees the flip.
    /// </summary>
    internal static Task BeginAsync(
        NpgsqlConnection connection, SwitchoverOptions options, string message, CancellationToken cancellationToken)
    {
        var body = $"""
            BEGIN
              IF EXISTS (
                SELECT FROM pg_event_trigger_ddl_commands() made JOIN pg_class c ON made.classid = 'pg_class'::regclass AND c.oid = made.objid
                  JOIN pg_namespace n ON n.oid = c.relnamespace
                WHERE c.relkind IN ('r', 'p') AND {CatalogReader.WithValues(CatalogReader.Wanted, options)}) THEN
                IF (SELECT current_state FROM {CatalogReader.OwnSchema}.state FOR KEY SHARE) = 'use_next_db' THEN
                  RAISE EXCEPTION USING ERRCODE = 'read_only_sql_transaction', MESSAGE = {TableName.Literal(message)};
                END IF;
              END IF;
            END
            """;
        return !Sql.IsSuperuser(connection) ? Task.CompletedTask : Sql.ExecuteAsync(
            connection,
            $"""
            DROP FUNCTION IF EXISTS {Function} CASCADE;
            CREATE FUNCTION {Function}() RETURNS event_trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET standard_conforming_strings = on
              AS {TableName.Literal(body)};
            CREATE EVENT TRIGGER {RefusalTriggers.Name} ON ddl_command_end WHEN TAG IN ('CREATE TABLE', 'CREATE TABLE AS', 'SELECT INTO', 'CREATE SCHEMA')
              EXECUTE FUNCTION {Function}();
            ALTER EVENT TRIGGER {RefusalTriggers.Name} ENABLE ALWAYS
            """,
            cancellationToken);
    }

    /// <summary>Tables can be made again.</summary>
    internal static Task EndAsync(NpgsqlConnection connection, CancellationToken cancellationToken) =>
        !Sql.IsSuperuser(connection)
            ? Task.CompletedTask
            : Sql.ExecuteAsync(connection, $"DROP FUNCTION IF EXISTS {Function} CASCADE", cancellationToken);
}
