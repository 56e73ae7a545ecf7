using System.Buffers.Binary;
using System.Numerics;

namespace PgCluster.Tests.Integration.Postgres;

/// <summary>Makes an archived WAL segment useless for a recovery. The segment must begin with a record, and end with a switch.</summary>
internal static class SegmentDamage
{
    private const int SystemIdentifierAt = 24;
    private const int PageBytesAt = 36;
    private const int FirstRecordAt = 40;
    private const int RecordHeaderBytes = 24;

    /// <param name="other">Another segment of the same archive.</param>
    public static void Apply(string damage, string file, string other)
    {
        var bytes = File.ReadAllBytes(file);
        switch (damage)
        {
            case "complete":
                return;
            case "deleted":
                File.Delete(file);
                return;
            case "cut short":
                bytes = bytes[..8192];
                break;
            case "another segment":
                bytes = File.ReadAllBytes(other);
                break;
            case "of another cluster":
                bytes[SystemIdentifierAt] ^= 1;
                break;
            case "without a page size":
                bytes.AsSpan(PageBytesAt, sizeof(int)).Clear();
                break;
            case "padded":
                // The .partial file of a pg_receivewal that has missed the last record.
                bytes.AsSpan(bytes.AsSpan().LastIndexOfAnyExcept((byte)0) - RecordHeaderBytes).Clear();
                break;
            case "diverged":
                // The valid segment of a server that has written other records from here on.
                ReplaceBySwitch(bytes.AsSpan(FirstRecordAt));
                break;
            default:
                throw new ArgumentOutOfRangeException(nameof(damage));
        }

        File.WriteAllBytes(file, bytes);
    }

    /// <summary>Replaces all records by an XLOG_SWITCH, which keeps the first one's link to its predecessor.</summary>
    private static void ReplaceBySwitch(Span<byte> records)
    {
        const int InfoAt = 16;
        const int ChecksumAt = 20;
        const byte Switch = 0x40;
        records[InfoAt..].Clear();
        BinaryPrimitives.WriteInt32LittleEndian(records, RecordHeaderBytes);
        records[InfoAt] = Switch;

        var crc = uint.MaxValue;
        foreach (var one in records[..ChecksumAt])
        {
            crc = BitOperations.Crc32C(crc, one);
        }

        BinaryPrimitives.WriteUInt32LittleEndian(records[ChecksumAt..], ~crc);
    }
}
