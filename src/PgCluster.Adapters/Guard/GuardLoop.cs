using System.Globalization;
using PgCluster.Adapters.Postgres;
using PgCluster.Adapters.Process;

namespace PgCluster.Adapters.Guard;

/// <summary>
/// The guard: kills every process of a data directory once the deadline has passed that the agent keeps pushing back. It needs nothing of
/// the agent, so a frozen or dead one stops it as little as a lost network does.
/// </summary>
internal static class GuardLoop
{
    /// <summary>The environment variable in which the agent names the guard's file. Agents of earlier versions do not set it.</summary>
    public const string FileVariable = "PGCLUSTER_GUARD_FILE";

    // Bounds how late a deadline is seen that was brought forward, and how soon the guard of a data directory that was removed ends.
    private static readonly TimeSpan LongestSleep = TimeSpan.FromMilliseconds(200);

    // The disk may hang, and the watchdog is not released before the deadline is cleared.
    private static readonly TimeSpan MarkBudget = TimeSpan.FromMilliseconds(100);

    /// <summary>
    /// Runs until its data directory is gone, or another guard has taken its place. It keeps its thread: the process has no other work.
    /// </summary>
    /// <param name="log">Where it says what it did.</param>
    /// <param name="time">The clock of its log, and of the wait for what it has killed.</param>
    public static async Task RunAsync(string dataDirectory, TextWriter log, TimeProvider time)
    {
        var path = Environment.GetEnvironmentVariable(FileVariable);
        using var file = GuardFile.Open(path ?? GuardFile.PathOf(dataDirectory));
        var self = ProcessIdentity.Find(Environment.ProcessId)!.Value;
        if (file.Guard is { IsRunning: true } other && other != self)
        {
            return;
        }

        using var watchdog = new WatchdogFeed(new LinuxWatchdog(), log);
        file.Guard = self;
        while (file.Guard == self && Directory.Exists(dataDirectory))
        {
            watchdog.Turn(file, BootClock.NowNanoseconds);
            var deadline = file.Deadline;
            var left = TimeSpan.FromTicks((deadline - BootClock.NowNanoseconds) / 100);
            if (deadline > 0 && left <= TimeSpan.Zero)
            {
                if (IsReplaced(dataDirectory, self))
                {
                    file.Deadline = 0;
                    return;
                }

                await KillAsync(dataDirectory, log, time);

                // An agent of an earlier version would take the marked directory for a standby's.
                if (path is not null && file.Deadline == deadline)
                {
                    await Task.WhenAny(new DataDirectory("", dataDirectory).TryMarkDeposedAsync(), Task.Delay(MarkBudget, time));
                }

                if (file.Deadline == deadline)
                {
                    file.Deadline = 0;
                }

                continue;
            }

            BootClock.Sleep(deadline > 0 && left < LongestSleep ? left : LongestSleep);
        }
    }

    /// <summary>True when another guard has a deadline in the file beside the data directory: the agent was downgraded.</summary>
    private static bool IsReplaced(string dataDirectory, ProcessIdentity self)
    {
        using var beside = GuardFile.OpenBesideIfInUse(dataDirectory);
        return beside is not null && beside.Guard != self && beside.Deadline > BootClock.NowNanoseconds;
    }

    private static async Task KillAsync(string dataDirectory, TextWriter log, TimeProvider time)
    {
        // Nothing to say where the agent's own stop came first.
        var ran = DataDirectoryProcesses.FindAll(dataDirectory).Count > 0;
        await DataDirectoryProcesses.KillAllAsync(dataDirectory, time, CancellationToken.None);
        if (ran)
        {
            await log.WriteLineAsync(string.Create(
                CultureInfo.InvariantCulture,
                $"{time.GetUtcNow():O} pgcluster guard: killed PostgreSQL in {dataDirectory}: its agent has not renewed the leader's "
                    + $"lease in time"));
            await log.FlushAsync();
        }
    }
}
