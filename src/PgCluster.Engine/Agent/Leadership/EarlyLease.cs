using PgCluster.Engine.State;

namespace PgCluster.Engine.Agent;

/// <summary>
/// A lease that is asked for before it is known whether this node will lead: clients wait, and a grant is a write of the store. Disposed,
/// it is given back unless it was claimed.
/// </summary>
internal sealed class EarlyLease(Task<IStoreLease> granted) : IAsyncDisposable
{
    private bool _isClaimed;

    /// <summary>The lease, which is the caller's from now on; null when it was not granted, or has been lost since.</summary>
    public async Task<IStoreLease?> ClaimAsync()
    {
        var lease = await FindAsync();
        _isClaimed = lease is { Lost.IsCancellationRequested: false };
        return _isClaimed ? lease : null;
    }

    public async ValueTask DisposeAsync()
    {
        if (!_isClaimed && await FindAsync() is { } lease)
        {
            await lease.DisposeAsync();
        }
    }

    private async Task<IStoreLease?> FindAsync()
    {
        await ((Task)granted).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return granted.IsCompletedSuccessfully ? await granted : null;
    }
}
