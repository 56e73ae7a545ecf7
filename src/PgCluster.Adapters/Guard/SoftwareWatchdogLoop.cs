using System.Globalization;
using PgCluster.Adapters.Postgres;
using PgCluster.Adapters.Process;

namespace PgCluster.Adapters.Guard;

/// <summary>
/// The software watchdog: kills all processes of a data directory when the agent fails to extend its deadline. It does not depend on the
/// agent, so it also works when the agent is frozen or dead, or the network is down.
/// </summary>
internal static class SoftwareWatchdogLoop
{
    /// <summary>The environment variable in which the agent passes the path of the shared file. Version 0.1.0 does not set it.</summary>
    public const string FileVariable = "PGCLUSTER_GUARD_FILE";

    // Limits the delay in noticing that the deadline was moved earlier, or that the data directory was removed.
    private static readonly TimeSpan LongestSleep = TimeSpan.FromMilliseconds(200);

    // Marking the data directory must time out: the disk may hang, and the watchdog device stays open until the deadline is cleared.
    private static readonly TimeSpan MarkTimeout = TimeSpan.FromMilliseconds(100);

    /// <summary>
    /// Runs until the server and its data directory are gone, or another software watchdog replaces this one. Blocks its thread, because
    /// the process has no other work.
    /// </summary>
    /// <param name="log">Receives a line for each action.</param>
    /// <param name="time">The clock for log timestamps and for the wait for killed processes.</param>
    public static async Task RunAsync(string dataDirectory, TextWriter log, TimeProvider time)
    {
        var path = Environment.GetEnvironmentVariable(FileVariable);
        using var file = SoftwareWatchdogFile.Open(path ?? SoftwareWatchdogFile.PathOf(dataDirectory));
        var self = ProcessIdentity.Find(Environment.ProcessId)!.Value;
        if (file.Guard is { IsRunning: true } other && other != self)
        {
            return;
        }

        using var watchdog = new WatchdogFeed(new LinuxWatchdog(), log);
        var server = new WatchedServer(dataDirectory, time);
        var freeze = new ServerFreeze(file, server, log, time);
        file.Register(self);
        while (file.Guard == self && server.Exists)
        {
            using (file.IsRoots ? DaemonRights.AsRoot() : default)
            {
                watchdog.Turn(file, BootClock.NowNanoseconds);
            }

            // The agent may change the deadline at any time, so this pass works with one reading. A deadline of 0 means disarmed.
            var deadline = file.Deadline;
            var isArmed = deadline > 0;
            var tracksPostmaster = isArmed || file.IsSearchRequested;
            if (tracksPostmaster && server.Track() is { } postmaster && file.Postmaster != postmaster)
            {
                file.Postmaster = postmaster;
            }

            file.IsSearchRequested = false;
            var left = TimeSpan.FromTicks((deadline - BootClock.NowNanoseconds) / TimeSpan.NanosecondsPerTick);
            if (isArmed && left <= TimeSpan.Zero)
            {
                if (IsReplaced(dataDirectory, self))
                {
                    file.Deadline = 0;
                    return;
                }

                await KillAsync(server, log, time);

                // Write the DeposedMark, so that no program restarts the killed server as a primary. There are two exceptions. An agent
                // that passes no path is of version 0.1.0, and would mistake the marked directory for a standby's. A changed deadline means
                // that the agent has set or cleared it during the kill.
                if (path is not null && file.Deadline == deadline)
                {
                    await new DataDirectory("", dataDirectory).TryMarkDeposedAsync().EndsWithinAsync(MarkTimeout, time);
                }

                // Disarm, unless the agent has changed the deadline during the kill or the marking.
                if (file.Deadline == deadline)
                {
                    file.Deadline = 0;
                    file.FreezeDeadline = 0;
                }

                continue;
            }

            // Freezes or continues the server, and then sleeps until the earliest of three times. Min ignores null.
            var untilFreezeTurn = freeze.Turn();
            TimeSpan?[] waits = [LongestSleep, isArmed ? left : null, untilFreezeTurn];
            BootClock.Sleep(waits.Min()!.Value);
        }
    }

    /// <summary>True when another software watchdog is armed in the file next to the data directory, as after a downgrade.</summary>
    private static bool IsReplaced(string dataDirectory, ProcessIdentity self)
    {
        using var legacy = SoftwareWatchdogFile.OpenLegacyIfInUse(dataDirectory);
        return legacy is not null && legacy.Guard != self && legacy.Deadline > BootClock.NowNanoseconds;
    }

    private static async Task KillAsync(WatchedServer server, TextWriter log, TimeProvider time)
    {
        // Log nothing if the agent has already stopped the server.
        var ran = server.Signal(UnixSignal.Stop) > 0;
        await server.KillAsync();
        if (ran)
        {
            await log.WriteLineAsync(string.Create(
                CultureInfo.InvariantCulture,
                $"{time.GetUtcNow():O} pgcluster guard: killed PostgreSQL in {server.DataDirectory}: "
                    + $"the agent did not renew the leader lease in time"));
            await log.FlushAsync();
        }
    }
}
