namespace PgCluster.Engine.Store;

/// <summary>The lease below what a process says of itself: a new one whenever the last is lost. One caller at a time.</summary>
internal sealed class KeptLease(IClusterStore store, TimeSpan timeToLive)
{
    /// <summary>Null until the store has answered.</summary>
    public IStoreLease? Current { get; private set; }

    public bool IsAlive => Current is { Lost.IsCancellationRequested: false };

    public async Task<IStoreLease> GetAsync(CancellationToken cancellationToken)
    {
        if (!IsAlive)
        {
            await EndAsync();
        }

        return Current ??= await store.GrantLeaseAsync(timeToLive, cancellationToken);
    }

    /// <summary>Takes the keys away, unless a successor goes on writing them.</summary>
    public ValueTask EndAsync(bool isFollowed = false)
    {
        (var ended, Current) = (Current, null);
        return ended is null ? default : isFollowed ? ended.AbandonAsync() : ended.DisposeAsync();
    }
}
