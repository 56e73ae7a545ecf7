namespace PgCluster.Engine.Features.MajorUpgrade;

/// <summary>Repeats a request until it is disposed, for something that must expire when its client dies. Errors are ignored.</summary>
internal sealed class Renewal : IAsyncDisposable
{
    private readonly TaskCompletionSource _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly Task _running;

    /// <param name="interval">The time between two requests, and the timeout of each.</param>
    public Renewal(Func<CancellationToken, Task> renew, TimeSpan interval, TimeProvider time) => _running = RunAsync(renew, interval, time);

    /// <summary>Waits for a request in flight, which must not arrive after the caller's next one.</summary>
    public async ValueTask DisposeAsync()
    {
        _ended.TrySetResult();
        await _running;
    }

    private async Task RunAsync(Func<CancellationToken, Task> renew, TimeSpan interval, TimeProvider time)
    {
        while (!await _ended.Task.EndsWithinAsync(interval, time))
        {
            using var limit = new CancellationTokenSource(interval, time);
            await renew(limit.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }
}
