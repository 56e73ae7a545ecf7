namespace PgCluster.Tests.Simulation.Runtime;

internal static class Durations
{
    public static TimeSpan Ms(double milliseconds) => new((long)(milliseconds * TimeSpan.TicksPerMillisecond));

    public static TimeSpan Seconds(double seconds) => new((long)(seconds * TimeSpan.TicksPerSecond));
}
