namespace PgCluster.Engine.Features.Backups;

/// <summary>The WAL of one timeline history between two positions.</summary>
internal sealed record WalSpan(string SystemIdentifier, TimelineHistory History, ulong SegmentBytes, Lsn Begin, Lsn End)
{
    /// <summary>Null for the major version of the node's own server.</summary>
    internal int? MajorVersion { get; init; }

    internal ulong FirstSegment => Begin.Value / SegmentBytes;

    internal ulong LastSegment => (End.Value - 1) / SegmentBytes;

    internal IEnumerable<ulong> Segments =>
        Enumerable.Range(0, Math.Max(0, (int)((long)LastSegment - (long)FirstSegment + 1))).Select(index => FirstSegment + (ulong)index);
}

/// <summary>WAL in a directory of a node.</summary>
/// <param name="IsReplaced">True when a restore has replaced its server, so that this WAL is final.</param>
internal sealed record WalSource(string Node, string Directory, bool IsReplaced, WalSpan Span, DateTimeOffset WrittenAt);

/// <summary>A WAL record that matters for the choice of a recovery target.</summary>
/// <param name="Name">The name of a restore point.</param>
internal sealed record WalLandmark(LandmarkKind Kind, Lsn Lsn, DateTimeOffset? Time = null, string? Name = null);

internal enum LandmarkKind
{
    Commit,
    Abort,
    RestorePoint,

    /// <summary>The first record of a timeline that a standby has begun.</summary>
    Promotion,

    /// <summary>A change that stays even if its transaction never commits.</summary>
    Irreversible,
    NewTablespace,

    /// <summary>The last complete record that begins in a segment.</summary>
    LastRecord,
}
