using PgCluster.Engine.Features.Backups;

namespace PgCluster.Tests.Simulation.Postgres;

/// <summary>A backup repository that never fails. It has one backup, of the new cluster. All WAL of a run fits in one segment.</summary>
internal sealed class Repository(WalRecord first)
{
    private const ulong Segment = 3;

    private readonly SortedDictionary<int, WalRecord> _timelines = new() { [first.Timeline] = first };

    public BackupCatalog Catalog => new(DataFiles.SystemIdentifier)
    {
        MajorVersion = 15,
        Backups = [new() { Label = "first", Type = BackupType.Full, Timeline = 1, StartLsn = $"{first.Start}", StopLsn = $"{first.End}" }],
        Wal = [.. _timelines.Keys.Select(timeline => new WalRun(timeline, Segment, Segment, DateTimeOffset.UnixEpoch))],
        Histories = [.. _timelines.Values.Select(wal => wal.History)],
    };

    /// <summary>The end of the latest copy that was prepared to replace the cluster.</summary>
    public WalRecord? LastRestored { get; set; }

    public WalRecord WalOf(int timeline) => _timelines[timeline];

    public void Archive(WalRecord wal) => _timelines[wal.Timeline] = wal;
}
