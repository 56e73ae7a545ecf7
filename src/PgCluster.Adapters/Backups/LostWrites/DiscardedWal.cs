using PgCluster.Adapters.Postgres;

namespace PgCluster.Adapters.Backups;

/// <summary>Kept WAL that is readable from the fork to its end.</summary>
/// <param name="Directory">Contains the segments.</param>
/// <param name="History">The timelines of this WAL, which are not those of the cluster.</param>
/// <param name="ForkTimeline">The last timeline that it shares with the cluster.</param>
/// <param name="Fork">The first position that the cluster does not have.</param>
/// <param name="First">The first record after the fork.</param>
/// <param name="SegmentBytes">wal_segment_size.</param>
internal sealed record DiscardedWal(
    string Directory, TimelineHistory History, int ForkTimeline, Lsn Fork, WalRecord First, WalRecord Last, ulong SegmentBytes)
{
    /// <summary>The file of a segment. The segment in which a timeline begins is named after that timeline.</summary>
    internal string SegmentName(ulong number) => History.SegmentName(number, SegmentBytes);

    /// <summary>A restore_command that prefers the kept files. The archive may have another timeline with the same number.</summary>
    internal string RestoreCommand(string archiveCommand) => PgBackRest.Preferring(Directory, archiveCommand);
}
