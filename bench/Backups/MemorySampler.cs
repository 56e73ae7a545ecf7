using System.Diagnostics;

namespace PgCluster.Bench.Backups;

/// <summary>Records the largest resident size of a process until it is disposed.</summary>
internal sealed class MemorySampler : IAsyncDisposable
{
    private readonly Process _process;
    private readonly ITimer _timer;

    public MemorySampler(int pid)
    {
        _process = Process.GetProcessById(pid);
        _timer = TimeProvider.System.CreateTimer(_ => Sample(), null, TimeSpan.Zero, TimeSpan.FromMilliseconds(200));
    }

    public double PeakMegabytes { get; private set; }

    public async ValueTask DisposeAsync()
    {
        await _timer.DisposeAsync();
        _process.Dispose();
    }

    private void Sample()
    {
        _process.Refresh();
        PeakMegabytes = Math.Max(PeakMegabytes, _process.WorkingSet64 / 1e6);
    }
}
