using System.Buffers.Binary;

namespace PgCluster.Adapters.Backups;

/// <summary>The header of a WAL segment's first page.</summary>
internal sealed record SegmentHeader(int Timeline, ulong Number, ulong SystemIdentifier, int SegmentBytes, int PageBytes)
{
    // The layout of PostgreSQL's XLogLongPageHeaderData.
    private const int PageAddressAt = 8;
    private const int SystemIdentifierAt = 24;
    private const int SegmentBytesAt = 32;
    private const int PageBytesAt = 36;
    internal const int HeaderBytes = 40;

    /// <summary>Null for a file that is missing, or that is not the segment of its name, such as a recycled one.</summary>
    internal static SegmentHeader? Read(string file)
    {
        Span<byte> header = stackalloc byte[HeaderBytes];
        try
        {
            using var handle = File.OpenHandle(file, share: FileShare.ReadWrite | FileShare.Delete);
            RandomAccess.Read(handle, header, 0);
            var size = BinaryPrimitives.ReadInt32LittleEndian(header[SegmentBytesAt..]);
            if (size <= 0 || RandomAccess.GetLength(handle) != size)
            {
                return null;
            }

            var address = BinaryPrimitives.ReadUInt64LittleEndian(header[PageAddressAt..]);
            if (WalSegment.Parse(Path.GetFileName(file), (ulong)size) is not { } named || named.Number * (ulong)size != address)
            {
                return null;
            }

            var systemIdentifier = BinaryPrimitives.ReadUInt64LittleEndian(header[SystemIdentifierAt..]);
            var pageBytes = BinaryPrimitives.ReadInt32LittleEndian(header[PageBytesAt..]);
            if (pageBytes is < 1024 or > 65536)
            {
                return null;
            }

            return new SegmentHeader(named.Timeline, named.Number, systemIdentifier, size, pageBytes);
        }
        catch (FileNotFoundException)
        {
            return null;
        }
    }
}
