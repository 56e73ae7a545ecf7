using Npgsql;

namespace PgCluster.Adapters.Postgres;

/// <summary>
/// Sessions that keep a standby from replaying: it waits for them for max_standby_streaming_delay, which may be for ever, and a promotion
/// waits with it. They are ended as PostgreSQL does it after that time: a statement is cancelled, a transaction in which nothing runs goes
/// with its session.
/// </summary>
internal static class ReplayConflict
{
    // Of a lock it is known who holds it; of rows and pages only who may still see them. PostgreSQL 19 calls BufferPin BufferCleanup.
    private const string Sql = $"""
        WITH replay AS MATERIALIZED (
          SELECT pid, wait_event_type AS kind FROM pg_stat_activity
          WHERE backend_type = 'startup'
            AND (wait_event_type = 'Lock' OR wait_event IN ('BufferPin', 'BufferCleanup') OR wait_event LIKE 'RecoveryConflict%')),
        blocking AS MATERIALIZED (
          SELECT s.pid, s.state FROM pg_stat_activity s, replay r
          WHERE s.backend_type = 'client backend' AND s.pid <> pg_backend_pid() AND s.application_name <> '{PostgresConnection.ApplicationName}' AND {AgentRights.MayTerminate}
            AND CASE WHEN r.kind <> 'Lock' THEN s.state = 'active' OR s.backend_xmin IS NOT NULL ELSE EXISTS (
              SELECT FROM pg_locks w JOIN pg_locks h ON h.granted AND h.locktype = w.locktype
                AND (h.database, h.relation, h.classid, h.objid, h.objsubid) IS NOT DISTINCT FROM (w.database, w.relation, w.classid, w.objid, w.objsubid)
              WHERE w.pid = r.pid AND NOT w.granted AND h.pid = s.pid) END)
        SELECT pg_last_wal_replay_lsn() || ' ' ||
          (SELECT count(*) FROM blocking WHERE CASE WHEN state = 'active' THEN pg_cancel_backend(pid) ELSE pg_terminate_backend(pid) END)
        FROM replay
        """;

    /// <summary>Ends those that replay waits for now. Where it waits, and how many there were; null when it waits for nobody.</summary>
    /// <param name="connection">To the standby.</param>
    /// <param name="inVain">True when cancelling was not enough: a session that waits for its client to read does not hear of it.</param>
    internal static async Task<(Lsn Replayed, int Ended)?> EndAsync(
        NpgsqlConnection connection, bool inVain, CancellationToken cancellationToken) =>
        (await PostgresConnection.ScalarAsync(
            connection, inVain ? Sql.Replace("pg_cancel_backend", "pg_terminate_backend", StringComparison.Ordinal) : Sql,
            cancellationToken))
            ?.Split(' ') is [var replayed, var ended]
            ? (Lsn.Parse(replayed), int.Parse(ended, System.Globalization.CultureInfo.InvariantCulture))
            : null;
}
