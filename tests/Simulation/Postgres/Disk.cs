namespace PgCluster.Tests.Simulation.Postgres;

/// <summary>The disk of a data directory.</summary>
internal sealed class Disk(World world)
{
    private readonly List<(SimulatedProcess Writer, Action Done)> _waiting = [];
    private int _hangs;

    /// <summary>Null while the directory is empty.</summary>
    public DataFiles? Files { get; set; }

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
