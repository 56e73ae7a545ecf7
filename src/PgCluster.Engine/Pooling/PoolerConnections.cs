using PgCluster.Engine.Configuration;
using PgCluster.Engine.Ports;
using PgCluster.Engine.State;

namespace PgCluster.Engine.Pooling;

/// <summary>
/// Keeps an agent in touch with the keeper of every pooler, and knows who they are. A takeover pauses them all, perhaps months after
/// anybody last spoke to one: until the pause is there clients fail, so it must wait neither for the store nor for a connection and its
/// handshake, nor for code that has not run yet on either side.
/// </summary>
internal sealed class PoolerConnections(IClusterStore store, IClusterPeers peers, ClusterConfig config, TimeProvider time)
{
    // Well below the minute after which a connection that nobody uses is closed.
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(20);
    private static readonly TimeSpan Retry = TimeSpan.FromSeconds(5);

    private PoolerGroup? _known;

    /// <summary>The poolers that lead to this cluster, as of a moment ago; read when nobody has looked yet.</summary>
    public async ValueTask<PoolerGroup> FindAsync(CancellationToken cancellationToken) =>
        Volatile.Read(ref _known) ?? await ReadAsync(cancellationToken);

    /// <summary>The poolers that lead to this cluster: none while clients are led to another database.</summary>
    public async Task<PoolerGroup> ReadAsync(CancellationToken cancellationToken)
    {
        var redirect = await store.GetRedirectAsync(cancellationToken);
        return redirect is { LeadsAway: true }
            ? PoolerGroup.None(peers)
            : await PoolerGroup.FindAsync(store, peers, config, cancellationToken);
    }

    /// <summary>
    /// Looks and speaks to all of them again and again, until the token ends it. Who does not answer is spoken to again sooner.
    /// </summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        while (!cancellationToken.IsCancellationRequested)
        {
            var isPrepared = false;
            try
            {
                using var budget = new TimeLimit(Retry, time, cancellationToken);
                var poolers = await ReadAsync(budget.Token);
                Volatile.Write(ref _known, poolers);
                isPrepared = await poolers.PreparePauseAsync(poolers.Names, budget.Token);
            }
            catch (Exception e) when (e is PgClusterException or OperationCanceledException)
            {
                // Who cannot be reached is left out by a pause too.
            }

            await Task.Delay(time.OnBeat(isPrepared ? Interval : Retry), time, cancellationToken)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }
}
