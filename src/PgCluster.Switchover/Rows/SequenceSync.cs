using Npgsql;

namespace PgCluster.Switchover;

/// <summary>Positions of sequences, is_called included: a sequence that has given out its first value differs from one that is about to.</summary>
internal static class SequenceSync
{
    // Statements stay short enough to be planned quickly, and few enough that a thousand sequences take some milliseconds.
    private const int Batch = 250;

    /// <summary>Sets every sequence of the target to the source's position.</summary>
    /// <param name="source">Reads there.</param>
    /// <param name="target">Writes there, with a right to UPDATE each sequence.</param>
    /// <param name="sequences">Names, the same on both sides.</param>
    internal static async Task CopyAsync(
        NpgsqlConnection source, NpgsqlConnection target, IReadOnlyList<TableName> sequences, CancellationToken cancellationToken)
    {
        foreach (var batch in sequences.Chunk(Batch))
        {
            var calls = await Sql.QueryAsync(
                source, string.Join(" UNION ALL ", batch.Select(s => $"SELECT {TableName.Literal(s.Sql)}, last_value, is_called FROM {s.Sql}")),
                row => Invariant($"setval({TableName.Literal(row.GetString(0))}::regclass, {row.GetInt64(1)}, {row.GetBoolean(2)})"), cancellationToken).ConfigureAwait(false);
            await Sql.ExecuteAsync(target, $"SELECT {string.Join(',', calls)}", cancellationToken).ConfigureAwait(false);
        }
    }
}
