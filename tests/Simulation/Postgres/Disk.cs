using PgCluster.Engine.Features.MajorUpgrade;

namespace PgCluster.Tests.Simulation.Postgres;

/// <summary>The disk of a data directory.</summary>
internal sealed class Disk(World world)
{
    private readonly List<(SimulatedProcess Writer, Action Done)> _waiting = [];
    private readonly List<DataFiles> _former = [];
    private int _hangs;

    /// <summary>Null while the directory is empty.</summary>
    public DataFiles? Files
    {
        get;
        set
        {
            if (field is not null)
            {
                _former.Add(field);
            }

            field = value;
        }
    }

    /// <summary>The restored copy next to the data directory; null when there is none.</summary>
    public WalRecord? RestoredCopy { get; set; }

    public UpgradeFiles? UpgradeFiles { get; set; }

    /// <summary>The directory of the other major version.</summary>
    public DataFiles? OtherVersion { get; set; }

    public bool IsHung => _hangs > 0;

    /// <summary>The longest time that a flush takes.</summary>
    public TimeSpan Latency { get; set; } = Ms(2);

    /// <summary>Runs <paramref name="done"/> when the disk takes the write, unless the writer has died before.</summary>
    public void Write(SimulatedProcess writer, Action done)
    {
        if (IsHung)
        {
            _waiting.Add((writer, done));
        }
        else
        {
            writer.Post(world.Dice.Between(Ms(0.1), Latency), done);
        }
    }

    /// <summary>Nothing cancels a write to a disk that hangs.</summary>
    public Task WriteAsync(SimulatedProcess writer)
    {
        var written = new TaskCompletionSource();
        Write(writer, written.SetResult);
        return written.Task;
    }

    /// <summary>True if the record is in the data directory, or in one that has been replaced.</summary>
    public bool HasReceived(WalRecord record) => Files?.Wal.Contains(record) == true || _former.Exists(old => old.Wal.Contains(record));

    public void Hang() => _hangs++;

    public void Continue()
    {
        if (--_hangs == 0)
        {
            _waiting.ForEach(w => Write(w.Writer, w.Done));
            _waiting.Clear();
        }
    }
}
