namespace PgCluster.Engine.Store;

/// <summary>
/// Tracks a key or a prefix: a <see cref="StoreEvent.Current"/>, then every later put and delete. It restarts with a new
/// <see cref="StoreEvent.Current"/> after a gap, or <paramref name="retry"/> after an etcd error. <paramref name="failed"/> receives each
/// error, and may throw to end the loop.
/// </summary>
internal sealed class KeyLoop(
    IClusterStore store, string key, bool isPrefix, TimeSpan retry, TimeProvider time, Action<PgClusterException> failed)
{
    /// <summary>The timeout of one read, if it is shorter than etcd.timeout.</summary>
    public TimeSpan ReadTimeout { get; init; } = Timeout.InfiniteTimeSpan;

    /// <summary>Runs until it is cancelled.</summary>
    public Task RunAsync(Action<StoreEvent> seen, CancellationToken cancellationToken) => RunAsync(
        change =>
        {
            seen(change);
            return Task.CompletedTask;
        },
        cancellationToken);

    /// <summary>Runs until it is cancelled; the next event waits for <paramref name="seen"/>.</summary>
    public async Task RunAsync(Func<StoreEvent, Task> seen, CancellationToken cancellationToken)
    {
        while (true)
        {
            try
            {
                await UntilGapAsync(seen, cancellationToken);
            }
            catch (PgClusterException e)
            {
                failed(e);
                await Task.Delay(retry, time, cancellationToken);
            }
        }
    }

    /// <summary>Reads the current entries.</summary>
    public async Task<StoreEvent.Current> ReadAsync(CancellationToken cancellationToken)
    {
        using var budget = new TimeLimit(ReadTimeout, time, cancellationToken);
        try
        {
            // Read a range even for one key, because it returns a revision also when the key is absent.
            var range = await store.ListAsync(key, budget.Token);
            return new(range with { Entries = [.. range.Entries.Where(e => isPrefix || e.Key == key)] });
        }
        catch (OperationCanceledException e) when (!cancellationToken.IsCancellationRequested)
        {
            throw new PgClusterException(Reason.StoreUnavailable, $"could not read the etcd key {key} within {ReadTimeout}", e);
        }
    }

    private async Task UntilGapAsync(Func<StoreEvent, Task> seen, CancellationToken cancellationToken)
    {
        // Read first, then watch from the next revision: nothing between the two is lost.
        var current = await ReadAsync(cancellationToken);
        await using var watch = await store.WatchAsync(key, isPrefix, current.Revision + 1, cancellationToken);
        await seen(current);
        await foreach (var change in watch.ReadAllAsync(cancellationToken))
        {
            if (change is StoreEvent.Gap)
            {
                return;
            }

            await seen(change);
        }

        cancellationToken.ThrowIfCancellationRequested();
        throw new PgClusterException(Reason.StoreUnavailable, $"the watch on the etcd key {key} was closed");
    }
}
