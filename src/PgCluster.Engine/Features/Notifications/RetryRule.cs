namespace PgCluster.Engine.Features.Notifications;

/// <summary>When a delivery is attempted again. The pauses depend on the event's age, so they do not shrink with more agents.</summary>
internal static class RetryRule
{
    /// <summary>An event of this age is dropped at the next failure.</summary>
    public static readonly TimeSpan Limit = TimeSpan.FromHours(1);

    /// <summary>From this age on, a message that keeps failing no longer blocks later ones.</summary>
    public static readonly TimeSpan Blocks = TimeSpan.FromMinutes(1);

    private static readonly TimeSpan Shortest = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan Longest = TimeSpan.FromMinutes(1);

    // Each of these attempts may deliver a copy, so there are few.
    private static readonly TimeSpan[] Repeats = [TimeSpan.FromMinutes(2), TimeSpan.FromMinutes(10), TimeSpan.FromMinutes(45)];

    /// <summary>How long the receiver gets no request after a failed attempt.</summary>
    public static TimeSpan Pause(TimeSpan age, TimeSpan? retryAfter)
    {
        var own = Math.Clamp(age.Ticks / 2, Shortest.Ticks, Longest.Ticks);
        return TimeSpan.FromTicks(Math.Clamp(retryAfter?.Ticks ?? 0, own, Limit.Ticks));
    }

    /// <summary>The wait before an unconfirmed or partly delivered message is repeated; null when it was repeated often enough.</summary>
    public static TimeSpan? Repeat(int repeats) => repeats < Repeats.Length ? Repeats[repeats] : null;
}
