namespace PgCluster.Engine.Poolers;

/// <summary>
/// Keeps an agent's list of poolers current, and its connections to their controllers warm. An automatic failover may come after months
/// without any request, and clients get errors until the poolers are paused. So the pause must not wait for etcd, for a connection
/// handshake, or for code that runs for the first time on either side.
/// </summary>
internal sealed class PoolerConnections(IClusterStore store, IClusterPeers peers, ClusterConfig config, TimeProvider time)
{
    // Well below one minute, after which an idle connection is closed.
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(20);
    private static readonly TimeSpan Retry = TimeSpan.FromSeconds(5);

    private PoolerGroup? _known;

    /// <summary>The cached poolers of this cluster. Reads etcd only if nothing is cached yet.</summary>
    public async ValueTask<PoolerGroup> FindAsync(CancellationToken cancellationToken) =>
        Volatile.Read(ref _known) ?? await ReadAsync(cancellationToken);

    /// <summary>The poolers that point to this cluster. There are none while clients are redirected to another cluster.</summary>
    public async Task<PoolerGroup> ReadAsync(CancellationToken cancellationToken)
    {
        var redirect = await store.GetRedirectAsync(cancellationToken);
        return redirect is { PointsOutsideCluster: true }
            ? PoolerGroup.None(peers)
            : await PoolerGroup.FindAsync(store, peers, config, cancellationToken);
    }

    /// <summary>Refreshes the list and contacts every controller periodically, until cancelled. Retries sooner after a failure.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        while (!cancellationToken.IsCancellationRequested)
        {
            var isPrepared = false;
            try
            {
                using var limit = new TimeLimit(Retry, time, cancellationToken);
                var poolers = await ReadAsync(limit.Token);
                Volatile.Write(ref _known, poolers);
                isPrepared = await poolers.PreparePauseAsync(poolers.Names, limit.Token);
            }
            catch (Exception e) when (e is PgClusterException or OperationCanceledException)
            {
                // Ignored: a pause skips unreachable poolers too.
            }

            await time.PauseAsync(time.AlignToTick(isPrepared ? Interval : Retry), cancellationToken);
        }
    }
}
