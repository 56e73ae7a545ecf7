namespace PgCluster.Adapters.Process;

/// <summary>
/// CLOCK_BOOTTIME, the time since boot including suspension. All processes of a host share it, so they can exchange deadlines.
/// </summary>
internal static class BootClock
{
    internal static long NowNanoseconds => Posix.BootTimeNanoseconds();

    /// <summary>Blocks this thread for that time, or until a signal arrives. Waking depends on no timer or other thread.</summary>
    internal static void Sleep(TimeSpan length) => Posix.SleepByBootTime(length);
}
