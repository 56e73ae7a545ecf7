namespace PgCluster.Hosts;

/// <summary>Waits for something that needs time.</summary>
internal static class Patience
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(250);

    /// <summary>Repeats an attempt until it has no obstacle. After <paramref name="timeout"/>, the last obstacle is the error.</summary>
    public static async Task UntilAsync(
        this TimeProvider time, TimeSpan timeout, Func<Task<PgClusterException?>> attempt, CancellationToken cancellationToken)
    {
        var began = time.GetTimestamp();
        while (await TryAsync() is { } obstacle)
        {
            // The lock of an interrupted run expires after failover.lock_ttl.
            if (time.GetElapsedTime(began) >= timeout && obstacle.Reason != Reason.LockHeld)
            {
                throw obstacle;
            }

            await Task.Delay(PollInterval, time, cancellationToken);
        }

        async Task<PgClusterException?> TryAsync()
        {
            try
            {
                return await attempt();
            }
            catch (PgClusterException e) when (e.Reason is Reason.StoreUnavailable or Reason.NoQuorum or Reason.AgentUnreachable)
            {
                return e;
            }
        }
    }
}
