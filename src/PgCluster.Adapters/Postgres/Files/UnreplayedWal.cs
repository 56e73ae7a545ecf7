using System.Text.Json;
using Npgsql;

namespace PgCluster.Adapters.Postgres;

/// <summary>
/// The WAL that a standby received before it was started, and has not replayed since. It has acknowledged all of it, and yet the server
/// knows of none before it comes there: by its own word a standby that has just been restarted lacks commits that it has.
/// </summary>
internal sealed class UnreplayedWal(string dataDirectory)
{
    /// <summary>
    /// What is needed to find its end, as JSON; null once the server has received anything since its start: it has replayed all that it had
    /// then.
    /// </summary>
    internal const string Sql = """
        CASE WHEN pg_is_in_recovery() AND pg_last_wal_receive_lsn() IS NULL THEN (SELECT json_build_object(
          'startup', (SELECT pid FROM pg_stat_activity WHERE backend_type = 'startup'), 'segment', bytes_per_wal_segment, 'page', wal_block_size)
          FROM pg_control_init()) END
        """;

    private Found? _found;

    /// <summary>Where it ends; <paramref name="replayed"/> when there is none.</summary>
    /// <param name="facts">The answer to <see cref="Sql"/>.</param>
    /// <param name="timeline">The newest timeline that the server has anything of.</param>
    /// <param name="replayed">Where replay is.</param>
    /// <param name="cancellationToken">Ends the reading, which takes a while where much is left to replay.</param>
    internal Lsn FindEnd(JsonElement facts, int timeline, Lsn replayed, CancellationToken cancellationToken)
    {
        if (facts.ValueKind != JsonValueKind.Object)
        {
            return replayed;
        }

        // As long as the same process replays, and nothing is received, it stays what it is.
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
