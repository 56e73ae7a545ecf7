using System.Diagnostics;

namespace PgCluster.Bench.Faults;

/// <summary>No fault, only too little processor time. It must not cause a failover or a restart.</summary>
internal static class BusyMachine
{
    private const int ProcessesPerCore = 8;

    public static Fault Fault { get; } = new("busy", "eight busy processes for each core, and no fault", RunAsync);

    private static async Task RunAsync(FaultScene scene)
    {
        var postmaster = scene.Cluster.Postmaster(scene.Primary);
        Process[] busy = [.. Enumerable.Range(0, ProcessesPerCore * Environment.ProcessorCount).Select(_ => Spin())];
        try
        {
            scene.Done($"started {busy.Length} busy processes");
            await scene.HoldAsync();
        }
        finally
        {
            foreach (var process in busy)
            {
                process.Kill();
                process.Dispose();
            }
        }

        if (!postmaster.IsRunning)
        {
            scene.Broke($"the healthy primary {scene.Primary} was stopped");
        }
    }

    // Linux can divide the processor among sessions first, so each process gets its own session. The loop ends when this program is killed.
    private static Process Spin() => Process.Start("setsid", ["/bin/sh", "-c", "while kill -0 $PPID; do :; done"]);
}
