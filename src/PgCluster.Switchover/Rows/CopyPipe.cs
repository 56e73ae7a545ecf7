using System.Buffers;
using Npgsql;

namespace PgCluster.Switchover;

/// <summary>Rows from one server straight into another: what COPY sends is handed on unread, one buffer at a time.</summary>
internal static class CopyPipe
{
    private const int BufferBytes = 1 << 17;

    /// <summary>
    /// Runs two COPY statements against each other. Text stays in the server's encoding: a conversion may change its bytes.
    /// </summary>
    /// <param name="source">Has the transaction to read in.</param>
    /// <param name="from">A table with its columns, or a query in parentheses.</param>
    /// <param name="target">Has the transaction to write in.</param>
    /// <param name="into">A table with its columns.</param>
    /// <param name="mayBeBinary">Whether every column can travel in binary.</param>
    /// <param name="freeze">Whether the target's table was truncated in its transaction.</param>
    /// <param name="sent">Is told of each buffer's bytes; null for nobody.</param>
    internal static async Task RunAsync(
        NpgsqlConnection source, string from, NpgsqlConnection target, string into, bool mayBeBinary, bool freeze, Action<int>? sent,
        CancellationToken cancellationToken)
    {
        // The binary format always converts to the client's encoding, which is UTF-8.
        var encoding = Sql.EncodingOf(source);
        var binary = mayBeBinary && encoding == "UTF8";
        var format = binary ? "FORMAT binary" : $"ENCODING {TableName.Literal(encoding)}";
        var (copyOut, copyIn) = ($"COPY {from} TO STDOUT ({format})", $"COPY {into} FROM STDIN ({format}{(freeze ? ", FREEZE" : "")})");
        var reader = binary
            ? await source.BeginRawBinaryCopyAsync(copyOut, cancellationToken).ConfigureAwait(false)
            : (await source.BeginTextExportAsync(copyOut, cancellationToken).ConfigureAwait(false)).BaseStream;
        await using var readerGuard = reader.ConfigureAwait(false);
        var writer = binary
            ? await target.BeginRawBinaryCopyAsync(copyIn, cancellationToken).ConfigureAwait(false)
            : (NpgsqlRawCopyStream)(await target.BeginTextImportAsync(copyIn, cancellationToken).ConfigureAwait(false)).BaseStream;
        var buffer = ArrayPool<byte>.Shared.Rent(BufferBytes);
        var complete = false;
        try
        {
            // The server sends a message for each row: handing them on one by one costs more than the rows do.
            while (await reader.ReadAtLeastAsync(buffer.AsMemory(0, BufferBytes), BufferBytes, throwOnEndOfStream: false, cancellationToken)
                .ConfigureAwait(false) is > 0 and var count)
            {
                await writer.WriteAsync(buffer.AsMemory(0, count), cancellationToken).ConfigureAwait(false);
                sent?.Invoke(count);
            }

            complete = true;
        }
        finally
        {
            ArrayPool<byte>.Shared.Return(buffer);
            if (!complete)
            {
                // Closing it would commit the half that has arrived.
                await writer.CancelAsync().ConfigureAwait(false);
            }

            await writer.DisposeAsync().ConfigureAwait(false);
        }
    }
}
