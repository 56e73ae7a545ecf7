namespace PgCluster.Core.Operations;

/// <summary>
/// Waking up costs an idle daemon more than what it does then. So its loops wake together, at the half seconds of the machine's steady
/// clock; those that count in whole seconds, at the whole ones.
/// </summary>
internal static class Beat
{
    private const long Half = TimeSpan.TicksPerSecond / 2;

    // A timer may fire this much before its beat, and the next wait must not end at the same one.
    private const long Early = 10 * TimeSpan.TicksPerMillisecond;

    /// <summary>A wait that ends at the last beat within <paramref name="wait"/>. One shorter than a beat stays as it is.</summary>
    public static TimeSpan OnBeat(this TimeProvider time, TimeSpan wait)
    {
        var beat = wait.Ticks % TimeSpan.TicksPerSecond == 0 ? TimeSpan.TicksPerSecond : Half;
        return wait.Ticks < beat ? wait : new(wait.Ticks + Early - ((time.GetElapsedTime(0).Ticks + wait.Ticks + Early) % beat));
    }
}
