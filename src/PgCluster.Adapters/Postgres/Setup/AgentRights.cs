namespace PgCluster.Adapters.Postgres;

/// <summary>
/// What the agents' role has to be allowed where it is no superuser. docs/how-to/configure.md has the statements that allow it.
/// </summary>
internal static class AgentRights
{
    // Reading files is what a rewind and the history of a timeline take; pg_monitor does not have it. CHECKPOINT got a role of its own with
    // version 15.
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
    /// True for a row s of pg_stat_activity whose session this role may end. Only a superuser ends another one's, and a statement that
    /// tries all the same fails as a whole: nobody else's session would end either.
    /// </summary>
    internal const string MayTerminate = """
        (current_setting('is_superuser') = 'on' OR EXISTS (SELECT FROM pg_roles a WHERE a.oid = s.usesysid AND NOT a.rolsuper
          AND (pg_has_role('pg_signal_backend', 'USAGE') OR pg_has_role(a.oid, 'USAGE'))))
        """;

    /// <summary>What it lacks on this server; nothing when it may do all it has to.</summary>
    internal static async Task<IReadOnlyList<string>> ReadMissingAsync(
        PostgresConnection server, TimeSpan budget, CancellationToken cancellationToken) =>
        (await server.ScalarAsync(Sql, budget, cancellationToken))?.Split('\n') ?? [];
}
