using System.Buffers.Binary;

namespace PgCluster.Adapters.Backups;

/// <summary>The header of a WAL segment's first page.</summary>
internal sealed record SegmentHeader(int Timeline, ulong Number, ulong SystemIdentifier, int SegmentBytes, int PageBytes)
{
    /// <summary>Null for a file that is missing, or that is not the segment of its name, such as a recycled one.</summary>
    internal static SegmentHeader? Read(string file)
    {
        Span<byte> header = stackalloc byte[40];
        try
        {
            using var handle = File.OpenHandle(file, share: FileShare.ReadWrite | FileShare.Delete);
            RandomAccess.Read(handle, header, 0);
            var size = BinaryPrimitives.ReadInt32LittleEndian(header[32..]);
            return size > 0 && RandomAccess.GetLength(handle) == size
                && WalSegment.Parse(Path.GetFileName(file), (ulong)size) is var (timeline, number)
                && number * (ulong)size == BinaryPrimitives.ReadUInt64LittleEndian(header[8..])
                ? new(timeline, number, BinaryPrimitives.ReadUInt64LittleEndian(header[24..]), size,
                    BinaryPrimitives.ReadInt32LittleEndian(header[36..]))
                : null;
        }
        catch (FileNotFoundException)
        {
            return null;
        }
    }
}
