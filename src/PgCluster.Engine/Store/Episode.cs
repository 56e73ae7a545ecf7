namespace PgCluster.Engine.Store;

/// <summary>Groups repeated failures, so that an outage is one warning instead of one for each retry.</summary>
internal sealed class Episode(TimeProvider time)
{
    // The time without a failure that ends an episode. It is longer than any retry interval.
    private static readonly TimeSpan Quiet = TimeSpan.FromSeconds(10);

    // A long outage must not disappear from the end of the log.
    private static readonly TimeSpan Reminder = TimeSpan.FromMinutes(5);

    private readonly Lock _sync = new();
    private (long WarnedAt, long FailedAt)? _current;

    /// <summary>Notes a failure, and returns true if it should be logged.</summary>
    public bool IsNews()
    {
        lock (_sync)
        {
            var now = time.GetTimestamp();
            var isRepeat = _current is var (warnedAt, failedAt)
                && time.GetElapsedTime(failedAt) < Quiet && time.GetElapsedTime(warnedAt) < Reminder;
            _current = (isRepeat ? _current!.Value.WarnedAt : now, now);
            return !isRepeat;
        }
    }
}
