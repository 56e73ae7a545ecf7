namespace PgCluster.Engine.Health;

/// <summary>
/// Whether a node is online, with hysteresis. A verdict must persist before it changes the state, so that brief failures do not move roles.
/// An Unknown verdict keeps the state and resets the timer.
/// </summary>
/// <param name="ContrarySince">
/// When the verdict began to contradict the state, by the caller's monotonic clock; null while it does not.
/// </param>
internal sealed record Liveness(bool IsOnline, TimeSpan? ContrarySince = null)
{
    /// <param name="verdict">What the observers agree on.</param>
    /// <param name="now">The caller's monotonic clock.</param>
    /// <param name="downAfter">How long a node has to be unhealthy until it is offline.</param>
    /// <param name="upAfter">How long one that was offline has to be healthy until it is online.</param>
    public Liveness Next(HealthState verdict, TimeSpan now, TimeSpan downAfter, TimeSpan upAfter)
    {
        if (verdict == HealthState.Unknown || (verdict == HealthState.Healthy) == IsOnline)
        {
            return this with { ContrarySince = null };
        }

        var since = ContrarySince ?? now;
        return now - since >= (IsOnline ? downAfter : upAfter) ? new Liveness(!IsOnline) : this with { ContrarySince = since };
    }
}
