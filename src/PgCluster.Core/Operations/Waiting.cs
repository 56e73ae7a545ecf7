namespace PgCluster.Core.Operations;

/// <summary>The ways to wait for a condition that can only be polled.</summary>
internal static class Waiting
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(250);

    /// <summary>Polls until the condition is false. The caller's token is the timeout.</summary>
    public static Task WaitWhileAsync(this TimeProvider time, Func<bool> condition, TimeSpan interval, CancellationToken token) =>
        time.WaitWhileAsync(() => Task.FromResult(condition()), interval, token);

    /// <inheritdoc cref="WaitWhileAsync(TimeProvider, Func{bool}, TimeSpan, CancellationToken)"/>
    public static async Task WaitWhileAsync(this TimeProvider time, Func<Task<bool>> condition, TimeSpan interval, CancellationToken token)
    {
        while (await condition().ConfigureAwait(false))
        {
            await Task.Delay(interval, time, token).ConfigureAwait(false);
        }
    }

    /// <summary>Waits for the interval or the cancellation, and does not throw.</summary>
    public static async Task PauseAsync(this TimeProvider time, TimeSpan interval, CancellationToken token) =>
        await Task.Delay(interval, time, token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

    /// <summary>Repeats an attempt until it has no obstacle. After <paramref name="timeout"/>, the last obstacle is the error.</summary>
    public static async Task UntilAsync(
        this TimeProvider time, TimeSpan timeout, Func<Task<PgClusterException?>> attempt, CancellationToken cancellationToken)
    {
        var began = time.GetTimestamp();
        while (await TryAsync().ConfigureAwait(false) is { } obstacle)
        {
            // The timeout does not apply while the cluster lock is held. The lock of an interrupted run expires after failover.lock_ttl,
            // which may be longer than the timeout.
            if (time.GetElapsedTime(began) >= timeout && obstacle.Reason != Reason.LockHeld)
            {
                throw obstacle;
            }

            await Task.Delay(PollInterval, time, cancellationToken).ConfigureAwait(false);
        }

        async Task<PgClusterException?> TryAsync()
        {
            try
            {
                return await attempt().ConfigureAwait(false);
            }
            catch (PgClusterException e) when (e.Reason is Reason.StoreUnavailable or Reason.NoQuorum or Reason.AgentUnreachable)
            {
                return e;
            }
        }
    }

    /// <summary>Returns whether the task has ended within the timeout. The task is not canceled, and its exception is not thrown.</summary>
    public static async Task<bool> EndsWithinAsync(this Task task, TimeSpan timeout, TimeProvider time)
    {
        await task.WaitAsync(timeout, time)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
        return task.IsCompleted;
    }
}
