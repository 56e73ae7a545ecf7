using System.Globalization;

namespace PgCluster.Engine.Features.Backups;

/// <summary>
/// Finds what can be restored by following the archived WAL from each backup along the timeline histories. pgBackRest reports only the
/// first and the last segment, and a recovery without a target ends at a gap without an error.
/// </summary>
internal static class RestorableRanges
{
    /// <summary>Marks the gap that is a foreign history file. etcd stores the gaps as text.</summary>
    public const string OfAnotherServer = "of another server";

    /// <summary>
    /// Finds the restorable ranges on the current timeline and on each abandoned one, and the gaps in the archive. A "line" in this class
    /// is the history of one timeline, along which a recovery replays.
    /// </summary>
    /// <param name="live">The history of the primary that archives to this repository; null when there is none.</param>
    /// <param name="archived">That primary's archive position, read before the catalog.</param>
    public static BackupSurvey Survey(BackupCatalog catalog, TimelineHistory? live, Lsn? archived)
    {
        TimelineHistory[] known = [new TimelineHistory(1, []), .. catalog.Histories.Where(history => history.Switches.Count > 0)];
        var current = live ?? known.MaxBy(history => history.Timeline)!;
        RestorableRange[] ranges =
        [
            .. known.Where(line => IsAbandoned(catalog, line, [.. known, current]) && line.Timeline != current.Timeline)
                .SelectMany(line => Along(catalog, line, archived: null)),
            .. Along(catalog, current, archived).Select(range => range with { IsCurrent = true }),
        ];
        ClusterBackup[] backups = [.. catalog.Backups.Select(backup => backup with
        {
            RestorableUntil = ranges.LastOrDefault(range => range.Backups.Contains(backup.Label))?.To,
        })];
        string[] gaps = [.. WalGaps(catalog, current, ranges), .. HistoryGaps(catalog, current, archived)];
        return new(catalog.SystemIdentifier, backups, ranges, gaps)
        {
            IsLive = live is not null, MajorVersion = catalog.MajorVersion, NewestTimeline = catalog.NewestTimeline,
            HasNewRepository = catalog.HasNewRepository, FreeBytes = catalog.FreeBytes,
            Former = [.. catalog.Former.Select(former => Survey(former, live: null, archived: null) with { IsFormer = true })],
        };
    }

    /// <summary>True when no other timeline continues this one to its end.</summary>
    private static bool IsAbandoned(BackupCatalog catalog, TimelineHistory line, TimelineHistory[] all)
    {
        var end = catalog.Wal.Where(run => run.Timeline == line.Timeline).Select(run => (run.Last + 1) * catalog.SegmentBytes).ToList();
        return end.Count > 0 && !all.SelectMany(other => other.Switches)
            .Any(fork => fork.Timeline == line.Timeline && fork.Lsn.Value >= end.Max());
    }

    /// <summary>
    /// The ranges along one timeline history. A backup counts if the archive has its WAL at least up to its own end. Backups whose WAL ends
    /// at the same segment form one range.
    /// </summary>
    private static IEnumerable<RestorableRange> Along(BackupCatalog catalog, TimelineHistory line, Lsn? archived)
    {
        var size = catalog.SegmentBytes;
        var reaches = catalog.Backups.Where(backup => IsOn(line, backup) && !catalog.IncompleteBackups.Contains(backup.Label))
            .Select(backup => (Backup: backup, End: Walk(catalog, line, backup)))
            .Where(one => one.End.Missing * size >= Lsn.Parse(one.Backup.StopLsn).Value);
        foreach (var range in reaches.GroupBy(one => one.End, one => one.Backup))
        {
            var (missing, last) = range.Key;

            // The first missing segment is a gap only if the archive should have it by now. That is judged by the archive position if it is
            // known, because after a failover the new primary archives the rest of the old timeline late. Otherwise any later segment
            // proves a gap.
            var isGap = archived is { } position
                ? (missing + 1) * size <= position.Value
                : catalog.Wal.Any(run => run.First > missing && line.TimelineOf(run.First, size) == run.Timeline);
            yield return new()
            {
                MajorVersion = range.First().MajorVersion,
                Timeline = line.Timeline,

                // pgBackRest truncates the end of a backup to whole seconds.
                From = range.First().FinishedAt.AddSeconds(1),
                To = range.Select(backup => backup.FinishedAt.AddSeconds(1)).Append(last!.LastArchivedAt).Max(),
                FromLsn = range.First().StopLsn,
                ToLsn = new Lsn(missing * size).ToString(),
                LastSegment = WalSegment.Name(last.Timeline, missing - 1, size),
                MissingSegment = isGap ? line.SegmentName(missing, size) : null,
                Backups = [.. range.Select(backup => backup.Label)],
            };
        }
    }

    private static bool IsOn(TimelineHistory line, ClusterBackup backup) =>
        line.TimelineBefore(Lsn.Parse(backup.StopLsn)) == backup.Timeline;

    /// <summary>The first segment that a recovery of the backup does not find, and the run that precedes it.</summary>
    private static (ulong Missing, WalRun? Last) Walk(BackupCatalog catalog, TimelineHistory line, ClusterBackup backup)
    {
        var size = catalog.SegmentBytes;
        var next = Lsn.Parse(backup.StartLsn).Value / size;
        var last = default(WalRun);
        while (catalog.Wal.FirstOrDefault(r => r.First <= next && next <= r.Last && r.Timeline == line.TimelineOf(next, size)) is { } run)
        {
            // A run may continue beyond the point at which this history leaves its timeline. The walk then changes to the next timeline at
            // the segment of that switch.
            var fork = line.Switches.FirstOrDefault(ended => ended.Timeline == run.Timeline)?.Lsn.Value / size;
            next = Math.Min(run.Last + 1, fork ?? ulong.MaxValue);
            last = run;
        }

        return (next, last);
    }

    private static IEnumerable<string> WalGaps(BackupCatalog catalog, TimelineHistory current, RestorableRange[] ranges)
    {
        var own = ranges.Where(range => range.IsCurrent).ToList();
        foreach (var (index, range) in own.Index().Where(one => one.Item.MissingSegment is not null))
        {
            var lost = index + 1 < own.Count ? $"between {Text(range.To)} and {Text(own[index + 1].From)}" : $"after {Text(range.To)}";
            yield return $"WAL segment {range.MissingSegment} is missing from the archive, so no time {lost} can be restored";
        }

        foreach (var backup in catalog.Backups.Where(b => IsOn(current, b) && !own.Exists(range => range.Backups.Contains(b.Label))))
        {
            yield return $"backup {backup.Label} of {Text(backup.FinishedAt)} cannot be restored, "
                + (catalog.IncompleteBackups.Contains(backup.Label)
                    ? "because its files are missing from the repository"
                    : "because its WAL is missing from the archive");
        }
    }

    private static IEnumerable<string> HistoryGaps(BackupCatalog catalog, TimelineHistory current, Lsn? archived)
    {
        foreach (var history in catalog.Histories.Where(h => h.Switches.Count > 0))
        {
            if (IsOfAnotherServer(history, current))
            {
                var fork = history.ForkFrom(current)?.Lsn ?? history.Switches[^1].Lsn;
                yield return $"the archive has {TimelineHistory.FileName(history.Timeline)} {OfAnotherServer}, "
                    + $"so a recovery that follows the latest timeline loses the WAL after {fork}";
            }
        }

        // Every timeline since the oldest backup needs its history file, unless the archiver has not reached that timeline yet.
        var oldest = catalog.Backups.FirstOrDefault(backup => IsOn(current, backup));
        foreach (var timeline in current.Switches.Select(ended => ended.Timeline).Append(current.Timeline))
        {
            // Timeline 1 has no such file. Without a backup none is needed, and without an archive position each one is due.
            var isNeeded = timeline > 1 && timeline >= oldest?.Timeline;
            var isNotDueYet = archived <= current.BeginOf(timeline);
            if (isNeeded && !isNotDueYet && catalog.Histories.All(history => history.Timeline != timeline))
            {
                yield return $"{TimelineHistory.FileName(timeline)} is missing from the archive, "
                    + $"so the WAL after {current.BeginOf(timeline)} cannot be restored reliably";
            }
        }
    }

    /// <summary>True for an archived history file that would mislead a recovery of the current history.</summary>
    private static bool IsOfAnotherServer(TimelineHistory history, TimelineHistory current)
    {
        if (history.Timeline > current.Timeline)
        {
            return true;
        }

        // A lower timeline that is not part of the current history was merely abandoned.
        var isPartOfCurrent = current.Switches.Any(ended => ended.Timeline == history.Timeline) || history.Timeline == current.Timeline;
        if (!isPartOfCurrent)
        {
            return false;
        }

        // The file must have the same switches as the current history. That history may leave the file's timeline before the timeline's
        // recorded start (see TimelineHistory.Parse), so the file's positions are limited in the same way.
        var end = current.Switches.FirstOrDefault(ended => ended.Timeline == history.Timeline)?.Lsn;
        var shared = history.Switches.Select(ended => end < ended.Lsn ? ended with { Lsn = end.Value } : ended);
        return !shared.SequenceEqual(current.Switches.Take(history.Switches.Count));
    }

    /// <summary>A time as messages about backups show it.</summary>
    public static string Text(DateTimeOffset time) => time.UtcDateTime.ToString("yyyy-MM-dd HH:mm:ss 'UTC'", CultureInfo.InvariantCulture);
}
