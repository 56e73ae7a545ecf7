using System.Buffers.Binary;
using PgCluster.Adapters.Postgres;
using PgCluster.Engine.Features.Backups;

namespace PgCluster.Adapters.Backups;

/// <summary>Finds the kept WAL that a failover or a restore has discarded, and verifies that it is complete.</summary>
internal sealed class DiscardedWalSearch(ServerInstance server, ControlData control)
{
    private readonly ulong _segmentBytes = (ulong)control.SegmentBytes;

    /// <exception cref="PgClusterException">The node has no such WAL, or the WAL is incomplete.</exception>
    internal DiscardedWal Find(LossEvent loss, string? fetched, CancellationToken cancellationToken)
    {
        var timeline = LocalWal.NewestTimeline(
            server.Options.DataDirectory, Math.Max(control.Control.Timeline, control.MinRecoveryTimeline));
        var current = LocalWal.ReadHistory(server.InData("pg_wal"), timeline);
        current = loss.Timeline is not { } begun ? current : current.UpTo(begun) ?? throw new PgClusterException(
            Reason.RestoreFailed, $"{server.Options.NodeName} does not have the timeline that began with this history entry")
        {
            Remedy = "wait until the node has rejoined; if a later restore has abandoned that timeline, its lost writes cannot be listed",
        };
        return (fetched is null ? new KeptDirectories(server.Options).NewestFirst() : [new(fetched, IsLimited: false)])
            .Select(directory => Read(directory, current, loss, cancellationToken)).FirstOrDefault(wal => wal is not null)
            ?? throw new PgClusterException(Reason.RestoreFailed, $"{server.Options.NodeName} has no discarded WAL after a fork")
            {
                Target = server.Options.NodeName,
                Remedy = "name the former primary after it has been rewound or reinitialized; it keeps WAL only within "
                    + "rejoin.keep_wal_limit, or with rejoin.keep_copy",
            };
    }

    /// <summary>Null for WAL that does not diverge, such as the copy of a segment that the archive refused.</summary>
    private DiscardedWal? Read(KeptDirectory kept, TimelineHistory current, LossEvent loss, CancellationToken cancellationToken)
    {
        var segments = Directory.GetFiles(kept.Path).Where(IsOfThisCluster)
            .Select(file => WalSegment.Parse(Path.GetFileName(file), _segmentBytes)!.Value).ToList();
        if (segments.Count == 0)
        {
            RequireAllFiles(kept);
            return null;
        }

        var timeline = segments.Where(segment => File.Exists(Path.Combine(kept.Path, TimelineHistory.FileName(segment.Timeline))))
            .Select(segment => segment.Timeline).DefaultIfEmpty(segments.Min(segment => segment.Timeline)).Max();
        var history = LocalWal.ReadHistory(kept.Path, timeline);
        if (history.ForkFrom(current) is not { Lsn: { } fork } common || !loss.HasDiscarded(history, current))
        {
            return null;
        }

        RequireAllFiles(kept);
        using var reader = new WalReader(kept.Path, history, control.SegmentBytes, control.PageBytes);
        var first = reader.Read(fork);
        var last = first;
        while (last is not null && reader.Read(last.End) is { } next && next.Previous == last.Begin)
        {
            cancellationToken.ThrowIfCancellationRequested();
            last = next;
        }

        var end = last?.End ?? fork;
        return segments.Exists(segment => HasRecordAfter(reader, segment.Number, end))
            ? throw Incomplete(kept, $"it cannot be read at {end}, but continues after that position", "restore the damaged segment")
            : first is null ? null
            : new DiscardedWal(kept.Path, history, common.Timeline, fork, first, last!, _segmentBytes);
    }

    private void RequireAllFiles(KeptDirectory kept)
    {
        switch (KeptFileList.FindMissing(kept.Path))
        {
            case null when kept.IsLimited:
                throw Incomplete(
                    kept, "it exceeded rejoin.keep_wal_limit or the free disk space",
                    "read the kept part with pg_waldump, and raise rejoin.keep_wal_limit for future failovers");
            case [var missing, ..]:
                throw Incomplete(kept, $"the file {missing} was removed", "put the file back");
        }
    }

    /// <summary>The rest of a record that a crash interrupted is harmless. A whole record after the readable end is not.</summary>
    private bool HasRecordAfter(WalReader reader, ulong segment, Lsn end)
    {
        const int Alignment = 8;
        var pageBytes = (ulong)control.PageBytes;
        var from = Math.Max(segment * _segmentBytes, ((end.Value / pageBytes) + 1) * pageBytes);
        for (var page = from; page < (segment + 1) * _segmentBytes && reader.Reaches(new Lsn(page + 1)); page += pageBytes)
        {
            for (var at = page; at < page + pageBytes; at += Alignment)
            {
                if (reader.Read(new Lsn(at)) is not null)
                {
                    return true;
                }
            }
        }

        return false;
    }

    private bool IsOfThisCluster(string file)
    {
        const int SystemIdentifierAt = 24;
        if (WalSegment.Parse(Path.GetFileName(file), _segmentBytes) is null)
        {
            return false;
        }

        Span<byte> header = stackalloc byte[SystemIdentifierAt + sizeof(ulong)];
        using var handle = File.OpenHandle(file);
        RandomAccess.Read(handle, header, 0);
        return BinaryPrimitives.ReadUInt64LittleEndian(header[SystemIdentifierAt..]) == control.Control.SystemIdentifier;
    }

    private PgClusterException Incomplete(KeptDirectory kept, string cause, string remedy) =>
        new(Reason.RestoreFailed, $"the discarded WAL in '{kept.Path}' on {server.Options.NodeName} is incomplete: {cause}")
        {
            Target = server.Options.NodeName,
            Remedy = remedy,
        };
}
