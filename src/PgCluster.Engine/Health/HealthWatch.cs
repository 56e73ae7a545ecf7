using Microsoft.Extensions.Logging;
using PgCluster.Engine.Configuration;
using PgCluster.Engine.Store;
using PgCluster.Engine.Topology;

namespace PgCluster.Engine.Health;

/// <summary>
/// Follows what all observers write, and says what they agree on at any moment without asking anybody. Gaps and errors of the store are outlived; what is known
/// ages meanwhile until the verdicts are Unknown.
/// </summary>
/// <param name="config">The cluster.</param>
/// <param name="store">Where the observers write.</param>
/// <param name="time">The clock.</param>
/// <param name="logger">Where errors of the store go.</param>
public sealed class HealthWatch(ClusterConfig config, IClusterStore store, TimeProvider time, ILogger<HealthWatch> logger)
{
    private static readonly TimeSpan Retry = TimeSpan.FromSeconds(1);

    private readonly VoteLedger _ledger = new(time);

    /// <summary>What the observers agree on now: who votes, how many are needed, and a verdict on every node.</summary>
    public ConsensusView Now() => HealthConsensus.Judge(_ledger.Views(), config.Nodes.Select(n => n.Name), config.Health);

    /// <summary>Follows until <paramref name="cancellationToken"/> ends it.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        try
        {
            while (true)
            {
                try
                {
                    await FollowAsync(cancellationToken).ConfigureAwait(false);
                    cancellationToken.ThrowIfCancellationRequested();
                    HealthLog.WatchEnded(logger);
                }
                catch (PgClusterException e)
                {
                    HealthLog.WatchFailed(logger, e.Message);
                }

                await Task.Delay(Retry, time, cancellationToken).ConfigureAwait(false);
            }
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
        }
    }

    private async Task FollowAsync(CancellationToken cancellationToken)
    {
        var range = await store.ListAsync(StoreKeys.Health, cancellationToken).ConfigureAwait(false);
        _ledger.Replace(range);
        var watch = await store.WatchAsync(StoreKeys.Health, isPrefix: true, range.Revision + 1, cancellationToken).ConfigureAwait(false);
        await using (watch.ConfigureAwait(false))
        {
            var heard = time.GetTimestamp();
            await foreach (var change in watch.ReadAllAsync(cancellationToken).ConfigureAwait(false))
            {
                // After a silence this may be the first of many that waited, this process having been frozen or cut off: old words that would look fresh.
                var late = time.GetElapsedTime(heard) >= config.Health.FailoverTimeout / 2;
                heard = time.GetTimestamp();
                if (late || !_ledger.Apply(change))
                {
                    _ledger.Replace(await store.ListAsync(StoreKeys.Health, cancellationToken).ConfigureAwait(false));
                }
            }
        }
    }
}
