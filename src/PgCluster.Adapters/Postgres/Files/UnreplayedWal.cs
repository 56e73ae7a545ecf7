using System.Text.Json;
using Npgsql;

namespace PgCluster.Adapters.Postgres;

/// <summary>
/// The WAL that a standby received before its last start, and has not replayed yet. The standby has acknowledged this WAL, but does not
/// report it until replay reaches it. A restarted standby therefore appears to lack commits that it has.
/// </summary>
internal sealed class UnreplayedWal(string dataDirectory)
{
    /// <summary>
    /// The inputs for finding the end of that WAL, as JSON. Null once the server has received WAL since its start, because it has then
    /// replayed all earlier WAL.
    /// </summary>
    internal const string Sql = """
        CASE WHEN pg_is_in_recovery() AND pg_last_wal_receive_lsn() IS NULL THEN (SELECT json_build_object(
          'startup', (SELECT pid FROM pg_stat_activity WHERE backend_type = 'startup'), 'segment', bytes_per_wal_segment, 'page', wal_block_size)
          FROM pg_control_init()) END
        """;

    private Found? _found;

    /// <summary>The end of the unreplayed WAL; <paramref name="replayed"/> when there is none.</summary>
    /// <param name="facts">The answer to <see cref="Sql"/>.</param>
    /// <param name="timeline">The newest timeline of which the server has any WAL.</param>
    /// <param name="cancellationToken">Cancels the scan, which is slow with a large backlog.</param>
    internal Lsn FindEnd(JsonElement facts, int timeline, Lsn replayed, CancellationToken cancellationToken)
    {
        if (facts.ValueKind != JsonValueKind.Object)
        {
            return replayed;
        }

        // The end cannot change while the same startup process runs and no WAL is received.
        var startup = facts.GetProperty("startup") is { ValueKind: JsonValueKind.Number } pid ? pid.GetInt32() : 0;
        if (_found is { } found && found.Startup == startup && found.End > replayed)
        {
            return found.End;
        }

        var directory = Path.Combine(dataDirectory, "pg_wal");
        using var reader = new WalReader(
            directory, LocalWal.ReadHistory(directory, timeline), facts.GetProperty("segment").GetInt32(),
            facts.GetProperty("page").GetInt32()) { Cancellation = cancellationToken };
        var end = reader.FindEndAfter(replayed);
        _found = new Found(startup, end);
        return end;
    }

    private sealed record Found(int Startup, Lsn End);

    /// <summary>Where the WAL ends that a standby received before its start; null when it has received more since.</summary>
    internal async Task<Lsn?> FindEndAsync(
        NpgsqlConnection connection, int timeline, Lsn replayed, CancellationToken cancellationToken)
    {
        if (await PostgresConnection.ScalarAsync(connection, $"SELECT ({Sql})::text", cancellationToken) is not { } facts)
        {
            return null;
        }

        using var document = JsonDocument.Parse(facts);
        return FindEnd(document.RootElement, timeline, replayed, cancellationToken);
    }
}
