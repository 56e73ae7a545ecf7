using PgCluster.Adapters.Postgres;
using PgCluster.Adapters.Process;

namespace PgCluster.Adapters.Archive;

/// <summary>
/// Edits the marks in pg_wal/archive_status (NAME.ready and NAME.done), so that a failover leaves no gap in the WAL archive.
/// </summary>
/// <remarks>
/// Unless archive_mode is always, a standby marks every segment that it receives as archived, even if the primary has not archived it. The
/// agent therefore stores the primary's archive position, before which all WAL is archived. At a promotion, it queues the files from that
/// position on. These files are called inherited, and the former primary may have archived some of them after all. Conversely, a former
/// primary still has files queued that the new primary archives. The agent marks those as archived.
/// </remarks>
internal sealed class ArchiveQueue(string dataDirectory, long segmentBytes, OsAccount? owner)
{
    internal const string GapFile = "pgcluster.archive_gap";

    /// <summary>The agent's files in the data directory that store the archive position and the names of the inherited files.</summary>
    internal static readonly string[] StateFiles = [PositionFile, InheritedFile];

    private const string PositionFile = "pgcluster.archive_position";
    private const string InheritedFile = "pgcluster.archive_inherited";
    private const string Ready = ".ready";
    private const string Done = ".done";
    private const UnixFileMode Mode = UnixFileMode.UserRead | UnixFileMode.UserWrite;

    private readonly ulong _segmentBytes = (ulong)segmentBytes;
    private readonly string _wal = Path.Combine(dataDirectory, "pg_wal");
    private readonly string _status = Path.Combine(dataDirectory, "pg_wal", "archive_status");
    private readonly string _positionFile = Path.Combine(dataDirectory, PositionFile);
    private readonly string _inheritedFile = Path.Combine(dataDirectory, InheritedFile);
    private readonly string _gapFile = Path.Combine(dataDirectory, GapFile);

    /// <summary>The files that wait for the archiver of a data directory.</summary>
    internal static IReadOnlyList<string> Waiting(string dataDirectory)
    {
        var status = Path.Combine(dataDirectory, "pg_wal", "archive_status");
        if (!Directory.Exists(status))
        {
            return [];
        }

        return [.. Directory.EnumerateFiles(status, "*" + Ready).Select(path => Path.GetFileNameWithoutExtension(path))];
    }

    /// <summary>Reads the archive position, and the latest gap that was recorded.</summary>
    /// <param name="always">True if archive_mode is always.</param>
    /// <param name="written">The write position of a primary, read before this call; null for a standby.</param>
    internal ArchiveState Read(bool always, Lsn? written)
    {
        var gaps = ReadGaps();
        var latestGap = gaps.Length > 0 ? $"{gaps[^1]} (recorded in {_gapFile})" : null;
        var state = new ArchiveState(always, segmentBytes, Position: null) { Gap = latestGap };

        if (written is { } end)
        {
            // A primary has archived everything before its oldest waiting segment, or else before the segment that it writes. BeginOf is
            // null for a history file, and Min ignores null.
            var unarchived = Waiting(dataDirectory).Concat(Inherited());
            return state with { Position = unarchived.Select(BeginOf).Append(SegmentOf(end)).Min() };
        }

        // A standby knows only what the primary has reported.
        return state with { Position = ReadPosition(), OldestWal = WalFiles().Select(BeginOf).Min() };
    }

    /// <summary>Stores the archive position that the primary has reported.</summary>
    /// <param name="isIdle">True for a standby that has no archiver: its marks are left over from its time as the primary.</param>
    internal void Record(Lsn archived, bool isIdle)
    {
        var position = SegmentOf(archived);
        if (ReadPosition() != position)
        {
            // An older position after a power cut only queues more files.
            DurableFile.Replace(_positionFile, position.ToString(), Mode, owner, flush: true);
        }

        if (!isIdle)
        {
            return;
        }

        foreach (var name in Waiting(dataDirectory).Where(name => BeginOf(name) < position))
        {
            MarkArchived(name);
        }
    }

    /// <summary>Before a promotion: queues every complete file from the archive position on, or every one when that is unknown.</summary>
    /// <returns>How many files it queued, and the WAL that this node lacks.</returns>
    internal (int Queued, MissingWal? Missing) Inherit(int timeline, Lsn received)
    {
        var position = ReadPosition();
        var history = LocalWal.ReadHistory(_wal, timeline);
        var from = position ?? Lsn.Zero;
        var end = SegmentOf(received);

        // The inherited files are the complete segments on this node's history, and the history files of the timelines that began at
        // the archive position or later.
        var segments = WalFiles().Where(IsInheritedSegment).ToList();
        var timelines = history.Switches.Select(ended => ended.Timeline).Append(timeline);
        var histories = timelines.Where(number => history.BeginOf(number) >= from).Select(TimelineHistory.FileName)
            .Where(name => File.Exists(Path.Combine(_wal, name)));
        List<string> queued = [.. segments, .. histories];

        // The archive has every segment before the archive position, so those are marked as archived. That includes unmarked ones:
        // pg_basebackup can leave its last segment without a mark, and a primary's checkpoint would queue that segment again.
        var unmarked = WalFiles().Where(name => !File.Exists(Mark(name, Done)));
        foreach (var stale in Waiting(dataDirectory).Union(unmarked).Where(name => BeginOf(name) < from))
        {
            MarkArchived(stale);
        }

        Remember(queued);
        queued.ForEach(Queue);

        // A segment from the archive position on that is no longer in pg_wal is a gap. Without a position, no gap can be found.
        var missing = NamesUntilEnd().Except(segments, StringComparer.Ordinal).ToList();
        if (missing.Count == 0)
        {
            return (queued.Count, null);
        }

        var gap = RecordGap($"WAL segments {missing[0]} to {missing[^1]} were not archived before a failover");
        return (queued.Count, new MissingWal(gap, new(missing)));

        // The segment at "end" is still incomplete. A file with another name than NameAt belongs to another timeline.
        bool IsInheritedSegment(string name) => BeginOf(name) is { } begin && begin >= from && begin < end && name == NameAt(begin);

        // The name has the timeline at the segment's end, because at a switch only the newer timeline has the complete segment.
        string NameAt(Lsn begin) =>
            WalSegment.Name(history.TimelineBefore(new Lsn(begin.Value + _segmentBytes)), begin.Value / _segmentBytes, _segmentBytes);

        IEnumerable<string> NamesUntilEnd()
        {
            for (var begin = position ?? end; begin < end; begin = new Lsn(begin.Value + _segmentBytes))
            {
                yield return NameAt(begin);
            }
        }
    }

    /// <summary>Adds these files, and all queued ones, to the inherited files, which the archive may already have.</summary>
    internal void Remember(IEnumerable<string> names)
    {
        var all = names.Concat(Waiting(dataDirectory)).Concat(Inherited()).Distinct(StringComparer.Ordinal).ToList();
        if (all.Count > 0)
        {
            DurableFile.Write(_inheritedFile, string.Join('\n', all), Mode, owner);
        }
    }

    /// <summary>
    /// Adds the queued partial segments to the inherited files. Another node that was promoted within the same segment may have archived a
    /// partial segment of the same name.
    /// </summary>
    internal void RememberPartialSegments()
    {
        if (Waiting(dataDirectory).Where(IsPartial).Except(Inherited()).ToList() is { Count: > 0 } names)
        {
            DurableFile.Write(_inheritedFile, string.Join('\n', names.Concat(Inherited())), Mode, owner);
        }
    }

    /// <summary>True for the last segment of a former timeline. Recovery reads that WAL from the next timeline instead.</summary>
    internal static bool IsPartial(string name) => name.EndsWith(".partial", StringComparison.Ordinal);

    /// <summary>The files of <see cref="Remember"/> that are not archived yet.</summary>
    internal IReadOnlyList<string> Inherited() => [.. DurableFile.ReadOrEmpty(_inheritedFile, owner).Split('\n')
        .Where(name => name == Path.GetFileName(name) && File.Exists(Path.Combine(_wal, name)) && !File.Exists(Mark(name, Done)))];

    internal void ForgetInherited() => File.Delete(_inheritedFile);

    internal bool IsQueued(string name) => File.Exists(Mark(name, Ready));

    internal void Queue(string name) => Rename(name, Done, Ready);

    /// <summary>
    /// Removes a file's mark, so that the archiver skips it. The file is safe, because PostgreSQL never removes an unmarked segment.
    /// </summary>
    internal void SetAside(string name)
    {
        using var rights = FileSystemIdentity.Of(owner);
        File.Delete(Mark(name, Ready));
    }

    internal void MarkArchived(string name) => Rename(name, Ready, Done);

    internal string RecordGap(string gap)
    {
        DurableFile.Write(_gapFile, $"{DurableFile.ReadOrEmpty(_gapFile, owner)}{gap}\n", Mode, owner);
        return gap;
    }

    /// <summary>Removes a gap of <see cref="RecordGap"/>, and keeps the others.</summary>
    internal void ForgetGap(string gap)
    {
        var others = Array.FindAll(ReadGaps(), line => line != gap);
        if (others.Length > 0)
        {
            DurableFile.Write(_gapFile, string.Join('\n', others) + "\n", Mode, owner);
            return;
        }

        using var rights = FileSystemIdentity.Of(owner);
        DurableFile.Delete(_gapFile);
    }

    private string[] ReadGaps() => DurableFile.ReadOrEmpty(_gapFile, owner).Split('\n', StringSplitOptions.RemoveEmptyEntries);

    private void Rename(string name, string from, string to)
    {
        using var rights = FileSystemIdentity.Of(owner);
        try
        {
            File.Move(Mark(name, from), Mark(name, to), overwrite: true);
        }
        catch (FileNotFoundException)
        {
            File.WriteAllBytes(Mark(name, to), []);
        }
    }

    private string Mark(string name, string suffix) => Path.Combine(_status, name + suffix);

    private Lsn? ReadPosition() => Lsn.TryParse(DurableFile.ReadOrEmpty(_positionFile, owner), out var position) ? position : null;

    private IEnumerable<string> WalFiles() => Directory.EnumerateFiles(_wal).Select(path => Path.GetFileName(path));

    /// <summary>The position at which a segment begins; null for any other file, so that every comparison with it is false.</summary>
    private Lsn? BeginOf(string name) =>
        WalSegment.Parse(name, _segmentBytes) is { } segment ? new Lsn(segment.Number * _segmentBytes) : null;

    private Lsn SegmentOf(Lsn lsn) => new(lsn.Value - (lsn.Value % _segmentBytes));
}
