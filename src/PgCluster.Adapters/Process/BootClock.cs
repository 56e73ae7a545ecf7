namespace PgCluster.Adapters.Process;

/// <summary>
/// Time since the machine was started, the time it slept included, the same for every process of it: what one process writes as a deadline
/// another can read. Linux's CLOCK_BOOTTIME.
/// </summary>
internal static class BootClock
{
    /// <summary>Nanoseconds since the start.</summary>
    internal static long NowNanoseconds => Posix.BootTimeNanoseconds();

    /// <summary>
    /// Blocks this thread for that long, or until a signal comes. No timer and no other thread has to run for it to wake.
    /// </summary>
    internal static void Sleep(TimeSpan length) => Posix.SleepByBootTime(length);
}
