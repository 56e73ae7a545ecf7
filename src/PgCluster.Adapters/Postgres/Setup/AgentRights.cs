namespace PgCluster.Adapters.Postgres;

/// <summary>
/// The privileges that the agents' role needs unless it is a superuser. docs/how-to/existing.md shows how to grant them.
/// </summary>
internal static class AgentRights
{
    // Rewinds and timeline histories require file access, which pg_monitor lacks. pg_checkpoint exists from version 15 on.
    private const string Sql = """
        SELECT string_agg(lacks, E'\n' ORDER BY place, lacks) FROM (
          SELECT 1 AS place, 'REPLICATION' AS lacks FROM pg_roles WHERE rolname = current_user AND NOT rolreplication
          UNION ALL
          SELECT 2, rolname FROM pg_roles WHERE rolname IN ('pg_monitor', 'pg_signal_backend', 'pg_checkpoint') AND NOT pg_has_role(oid, 'USAGE')
          UNION ALL
          SELECT 2, 'SUPERUSER (for CHECKPOINT, before version 15)' WHERE current_setting('server_version_num')::int < 150000
          UNION ALL
          SELECT 3, 'EXECUTE ON FUNCTION ' || name FROM unnest(ARRAY['pg_read_file(text)', 'pg_ls_dir(text,boolean,boolean)', 'pg_stat_file(text,boolean)',
            'pg_read_binary_file(text)', 'pg_read_binary_file(text,bigint,bigint,boolean)']) AS name WHERE NOT has_function_privilege(name, 'EXECUTE')) AS missing
        WHERE current_setting('is_superuser') = 'off'
        """;

    /// <summary>
    /// True for a row s of pg_stat_activity whose session this role may terminate. Only a superuser may terminate a superuser's session. An
    /// attempt would fail the whole statement, and leave the other sessions running too.
    /// </summary>
    internal const string MayTerminate = """
        (current_setting('is_superuser') = 'on' OR EXISTS (SELECT FROM pg_roles a WHERE a.oid = s.usesysid AND NOT a.rolsuper
          AND (pg_has_role('pg_signal_backend', 'USAGE') OR pg_has_role(a.oid, 'USAGE'))))
        """;

    /// <summary>The privileges that the role lacks on this server.</summary>
    internal static async Task<IReadOnlyList<string>> ReadMissingAsync(
        PostgresConnection server, TimeSpan budget, CancellationToken cancellationToken) =>
        (await server.ScalarAsync(Sql, budget, cancellationToken))?.Split('\n') ?? [];
}
