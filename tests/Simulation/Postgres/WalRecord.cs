namespace PgCluster.Tests.Simulation.Postgres;

/// <summary>A WAL record, and through its predecessors all WAL up to it. Two records at one position are different WAL.</summary>
internal sealed class WalRecord
{
    public const int Size = 128;

    private WalRecord(WalRecord? previous, TimelineHistory history, bool isCheckpoint)
    {
        (Previous, History, System) = (previous, history, previous?.System ?? new(DataFiles.SystemIdentifier, 15));
        Start = previous?.End ?? new(0x3000000);
        LastCheckpoint = isCheckpoint ? this : previous!.LastCheckpoint;
    }

    public WalRecord? Previous { get; }

    public TimelineHistory History { get; }

    public DatabaseSystem System { get; private init; }

    public WalRecord LastCheckpoint { get; }

    public Lsn Start { get; }

    public Lsn End => new(Start.Value + Size);

    public int Timeline => History.Timeline;

    public static WalRecord First() => new(null, new(1, []), isCheckpoint: true);

    public WalRecord AddCommit() => new(this, History, isCheckpoint: false);

    public WalRecord AddCheckpoint() => new(this, History, isCheckpoint: true);

    /// <summary>The end-of-recovery record of a promotion. It is no checkpoint.</summary>
    public WalRecord Fork(int timeline) => new(this, new(timeline, [.. History.Switches, new(Timeline, End)]), isCheckpoint: false);

    /// <summary>The first checkpoint after pg_upgrade. Its data has every earlier commit.</summary>
    public WalRecord Upgrade(DatabaseSystem system) => new(this, new(1, []), isCheckpoint: true) { System = system };

    public bool Contains(WalRecord other) => UpTo(other.End) == other;

    /// <summary>The last record of this WAL that ends at or before a position.</summary>
    public WalRecord UpTo(Lsn position)
    {
        var record = this;
        while (record.End > position && record.Previous is { } previous)
        {
            record = previous;
        }

        return record;
    }

    /// <summary>The last record that both have.</summary>
    public WalRecord SharedWith(WalRecord other)
    {
        var (one, two) = (UpTo(other.End), other.UpTo(End));
        while (one != two)
        {
            (one, two) = (one.Previous!, two.Previous!);
        }

        return one;
    }

    public override string ToString() => $"{End} on timeline {Timeline}";
}

internal sealed record DatabaseSystem(string Identifier, int Major);
