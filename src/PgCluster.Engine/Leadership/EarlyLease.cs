namespace PgCluster.Engine.Leadership;

/// <summary>
/// An etcd lease that is requested before this node knows whether it will become the leader. Granting a lease is an etcd write, and clients
/// are waiting. Disposing revokes the lease unless it was claimed.
/// </summary>
internal sealed class EarlyLease(Task<IStoreLease> granted) : IAsyncDisposable
{
    private bool _isClaimed;

    /// <summary>Transfers the lease to the caller. Returns null if it was not granted or has been lost.</summary>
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
