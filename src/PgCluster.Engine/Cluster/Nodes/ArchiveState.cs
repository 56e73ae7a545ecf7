namespace PgCluster.Engine.Cluster;

/// <summary>WAL archiving on a running server whose archive_mode is not off.</summary>
/// <param name="Always">True for archive_mode = always: the server also archives as a standby.</param>
/// <param name="SegmentBytes">wal_segment_size.</param>
/// <param name="Position">
/// The archive position: all WAL before it is archived. On a standby it is what the primary reported last, and null before the first
/// report.
/// </param>
internal sealed record ArchiveState(bool Always, long SegmentBytes, Lsn? Position)
{
    /// <summary>Where the oldest WAL segment of a standby begins; null on a primary.</summary>
    public Lsn? OldestWal { get; init; }

    /// <summary>Which WAL this node found missing from the archive, and where that is recorded; null when it found none.</summary>
    public string? Gap { get; init; }
}
