using PgCluster.Engine.Features.Backups;
using static PgCluster.Tests.Unit.Backups.Archives;

namespace PgCluster.Tests.Unit.Backups;

public sealed class UnarchivedWalRuleTests
{
    [Fact]
    public void Each_missing_segment_comes_from_the_node_with_the_most_WAL_of_this_system()
    {
        WalSource[] sources = [Source("slow", "7", 1, 6), Source("fast", "7", 6, 8), Source("foreign", "8", 1, 9)];

        var wal = new UnarchivedWal(Catalog([Backup(3)], [Wal(3, 4)]), sources);

        Assert.Equal(
            ["slow 1/5", "fast 1/6", "fast 2/7", "fast 2/8"], wal.Segments.Select(s => $"{s.Source.Node} {s.Timeline}/{s.Number}"));
        Assert.Equal("000000020000000000000008", Assert.Single(RestorableRanges.Survey(wal.Catalog, null, null).Ranges).LastSegment);
    }

    private static WalSource Source(string node, string system, ulong first, ulong last) =>
        new(node, "pg_wal", false, new(system, Fork(2, 7), SegmentBytes, In(first), In(last)), Epoch);
}
