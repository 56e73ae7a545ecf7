using System.Text.Json;
using Npgsql;

namespace PgCluster.Adapters.Postgres;

/// <summary>The state of a standby during its detachment.</summary>
/// <param name="ConnectionInfo">primary_conninfo as the session sees it.</param>
/// <param name="StartupPid">The startup process; 0 when the server is not a standby.</param>
/// <param name="StartupWaitsFor">Its wait event in pg_stat_activity; empty when it is not waiting.</param>
/// <param name="ReceiverPid">The WAL receiver; 0 when there is none.</param>
/// <param name="ReceiverTimeline">Timeline it receives; 0 when unknown.</param>
/// <param name="Received">Where the WAL on disk ends, as far as the server knows.</param>
internal sealed record StandbySnapshot(
    string ConnectionInfo, int StartupPid, string StartupWaitsFor, int ReceiverPid, int ReceiverTimeline, Lsn Received, Lsn Replayed)
{
    private const string Sql = """
        SELECT json_build_object(
          'conninfo', current_setting('primary_conninfo'),
          'startup', (SELECT json_build_object('pid', pid, 'waits', coalesce(wait_event_type || ' ' || wait_event, ''))
            FROM pg_stat_activity WHERE backend_type = 'startup'),
          'receiver', (SELECT pid FROM pg_stat_activity WHERE backend_type = 'walreceiver' LIMIT 1),
          'timeline', (SELECT received_tli FROM pg_stat_wal_receiver),
          'received', pg_last_wal_receive_lsn(), 'replayed', pg_last_wal_replay_lsn())::text
        """;

    // An estimate from file names, for a server whose history files cannot be read. A leftover of an abandoned timeline can raise it.
    internal const string NewestTimeline = """
        SELECT greatest(c.timeline_id, m.min_recovery_end_timeline,
          (SELECT max(('x' || substr(s.name, 1, 8))::bit(32)::int) FROM pg_ls_waldir() s JOIN pg_ls_waldir() h ON h.name = substr(s.name, 1, 8) || '.history'
            WHERE s.name ~ '^[0-9A-F]{24}$'))
        FROM pg_control_checkpoint() c, pg_control_recovery() m
        """;

    /// <summary>The checkpoint and the minimum recovery point, for <see cref="FindTimeline"/>.</summary>
    internal const string ControlPositions = """
        SELECT json_build_array(
          json_build_object('timeline', c.timeline_id, 'lsn', c.checkpoint_lsn),
          json_build_object('timeline', m.min_recovery_end_timeline, 'lsn', m.min_recovery_end_lsn))
        FROM pg_control_checkpoint() c, pg_control_recovery() m
        """;

    internal static async Task<StandbySnapshot> TakeAsync(NpgsqlConnection connection, CancellationToken cancellationToken)
    {
        var json = await PostgresConnection.ScalarAsync(connection, Sql, cancellationToken);
        using var document = JsonDocument.Parse(json!);
        var root = document.RootElement;
        var startup = root.GetProperty("startup");
        var hasStartup = startup.ValueKind == JsonValueKind.Object;
        var received = Read("received");
        var replayed = Read("replayed");
        return new StandbySnapshot(
            root.GetProperty("conninfo").GetString()!,
            hasStartup ? startup.GetProperty("pid").GetInt32() : 0,
            hasStartup ? startup.GetProperty("waits").GetString()! : "",
            Number("receiver"),
            Number("timeline"),
            received > replayed ? received : replayed,
            replayed);

        int Number(string name) => root.GetProperty(name) is { ValueKind: JsonValueKind.Number } value ? value.GetInt32() : 0;
        Lsn Read(string name) => Lsn.TryParse(root.GetProperty(name).GetString(), out var lsn) ? lsn : Lsn.Zero;
    }

    /// <summary>The newest timeline of which this standby has received or replayed any WAL.</summary>
    internal static async Task<int> ReadTimelineAsync(
        NpgsqlConnection connection, LocalTimelines timelines, CancellationToken cancellationToken)
    {
        var json = await PostgresConnection.ScalarAsync(connection, $"SELECT ({ControlPositions})::text", cancellationToken);
        using var document = JsonDocument.Parse(json!);
        return FindTimeline(document.RootElement, timelines);
    }

    /// <param name="positions">The answer to <see cref="ControlPositions"/>.</param>
    internal static int FindTimeline(JsonElement positions, LocalTimelines timelines)
    {
        var reached = positions.EnumerateArray()
            .Select(one => new WalPosition(one.GetProperty("timeline").GetInt32(), Lsn.Parse(one.GetProperty("lsn").GetString()!)));

        // A server that has just left recovery has no minimum recovery point.
        return timelines.FindNewest([.. reached.Where(position => position.Timeline > 0)]);
    }
}
