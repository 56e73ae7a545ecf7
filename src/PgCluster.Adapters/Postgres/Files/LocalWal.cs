using PgCluster.Adapters.Process;

namespace PgCluster.Adapters.Postgres;

/// <summary>The WAL of a stopped server.</summary>
internal sealed class LocalWal
{
    private readonly string _directory;
    private readonly ControlData _control;
    private readonly ulong _segmentBytes;

    private LocalWal(string directory, ControlData control, TimelineHistory history)
    {
        _directory = directory;
        _control = control;
        _segmentBytes = (ulong)control.SegmentBytes;
        History = history;
    }

    /// <summary>The history of the timeline on which recovery would continue.</summary>
    internal TimelineHistory History { get; }

    /// <summary>The end of the last complete record; null when the latest checkpoint cannot be read.</summary>
    internal Lsn? End { get; private init; }

    internal static LocalWal Read(string dataDirectory, ControlData control)
    {
        var directory = Path.Combine(dataDirectory, "pg_wal");
        List<WalPosition> reached = [new(control.Control.Timeline, control.Control.CheckpointLsn)];
        if (control.MinRecoveryTimeline > 0)
        {
            reached.Add(new(control.MinRecoveryTimeline, control.MinRecovery));
        }

        var newest = new LocalTimelines(dataDirectory).FindNewest(reached);
        var history = ReadHistory(directory, newest);
        using var reader = new WalReader(directory, history, control.SegmentBytes, control.PageBytes);
        var end = reader.FindEnd(control.Control.CheckpointLsn);
        if (end < control.MinRecovery)
        {
            // Some replayed WAL is missing from pg_wal.
            end = control.MinRecovery;
        }

        // A timeline may have preallocated segments that contain none of its records yet.
        var last = Math.Max(history.TimelineBefore(end ?? control.Control.CheckpointLsn), control.Control.Timeline);
        return new LocalWal(directory, control, last == newest ? history : ReadHistory(directory, last)) { End = end };
    }

    /// <summary>
    /// The timeline that a stopped primary wrote last. After a promotion, pg_control has the previous one until the next checkpoint.
    /// </summary>
    internal static int NewestTimeline(string dataDirectory, int inControlFile)
    {
        const ulong AnySegmentSize = 1 << 24;
        var directory = Path.Combine(dataDirectory, "pg_wal");
        return FilesIn(directory)
            .Select(file => WalSegment.Parse(Path.GetFileName(file), AnySegmentSize)?.Timeline ?? 0)
            .Where(timeline => timeline > inControlFile && File.Exists(Path.Combine(directory, TimelineHistory.FileName(timeline))))
            .DefaultIfEmpty(inControlFile).Max();
    }

    /// <summary>The segments that pg_rewind needs, from the last checkpoint before the fork; all if that checkpoint is not found.</summary>
    internal IReadOnlyList<string> SegmentsSinceCheckpointBefore(Lsn fork)
    {
        using var reader = new WalReader(_directory, History, _control.SegmentBytes, _control.PageBytes);
        var first = (reader.FindCheckpointBefore(fork, _control.Control.CheckpointLsn) ?? Lsn.Zero).Value / _segmentBytes;
        var last = End is { } end ? end.Value / _segmentBytes : ulong.MaxValue;
        return [.. Segments().Where(segment => segment.Number >= first && segment.Number <= last).Select(segment => segment.Path)];
    }

    /// <summary>
    /// The files worth keeping when this WAL is replaced by the upstream's, the most valuable first: the timeline's history, the segments
    /// from the fork on, then back to the checkpoint before it. None when the upstream has all of this WAL.
    /// </summary>
    internal IReadOnlyList<string> FilesMissingFrom(RejoinUpstream upstream)
    {
        var isSameSystem = upstream.SystemIdentifier == _control.Control.SystemIdentifier.ToString(
            System.Globalization.CultureInfo.InvariantCulture);

        // The fork stays null if the two servers share no WAL.
        Lsn? fork = null;
        if (isSameSystem && History.ForkFrom(upstream.History) is { } common)
        {
            // If the histories do not diverge (common.Lsn is null), the upstream lacks only the WAL beyond its position.
            fork = common.Lsn ?? upstream.Position;
        }

        // False if either position is unknown.
        var upstreamHasAll = End <= fork;
        if (upstreamHasAll)
        {
            return [];
        }

        var from = fork ?? _control.Control.CheckpointLsn;
        var needed = SegmentsSinceCheckpointBefore(from).ToHashSet(StringComparer.Ordinal);
        var first = from.Value / _segmentBytes;

        // With the fork in segment 7, the order is 7, 8, 9, and then 6, 5.
        var segments = Segments().Where(segment => needed.Contains(segment.Path))
            .OrderBy(segment => segment.Number < first).ThenBy(segment => Math.Abs((long)segment.Number - (long)first));
        var history = Path.Combine(_directory, TimelineHistory.FileName(History.Timeline));
        return [.. File.Exists(history) ? [history] : Array.Empty<string>(), .. segments.Select(segment => segment.Path)];
    }

    /// <summary>
    /// Truncates the WAL at <paramref name="fork"/>. A standby replays all local WAL before it requests more, and the WAL after the fork
    /// differs from the upstream's.
    /// </summary>
    internal void CutAt(Lsn fork)
    {
        var number = fork.Value / _segmentBytes;
        foreach (var segment in Segments().Where(segment => segment.Number >= number))
        {
            if (segment.Number > number)
            {
                File.Delete(segment.Path);
                continue;
            }

            using var file = new FileStream(segment.Path, FileMode.Open, FileAccess.Write);
            var zeros = new byte[1 << 16];
            for (file.Position = (long)(fork.Value % _segmentBytes); file.Position < (long)_segmentBytes;)
            {
                file.Write(zeros, 0, (int)Math.Min(zeros.Length, (long)_segmentBytes - file.Position));
            }

            file.Flush(flushToDisk: true);
        }
    }

    /// <summary>The directory is missing after the loss of a WAL volume.</summary>
    private static string[] FilesIn(string directory) => Directory.Exists(directory) ? Directory.GetFiles(directory) : [];

    private IEnumerable<(ulong Number, string Path)> Segments()
    {
        foreach (var path in FilesIn(_directory))
        {
            if (WalSegment.Parse(Path.GetFileName(path), _segmentBytes) is { } segment)
            {
                yield return (segment.Number, path);
            }
        }
    }

    /// <summary>A timeline's history as this server has it. A timeline without a file began here or is the first.</summary>
    internal static TimelineHistory ReadHistory(string walDirectory, int timeline)
    {
        var file = Path.Combine(walDirectory, TimelineHistory.FileName(timeline));
        return TimelineHistory.Parse(timeline, DurableFile.ReadOrEmpty(file));
    }
}
