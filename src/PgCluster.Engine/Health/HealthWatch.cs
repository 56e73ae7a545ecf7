using Microsoft.Extensions.Logging;

namespace PgCluster.Engine.Health;

/// <summary>
/// Follows what all observers write, and says what they agree on at any moment without asking anybody. Gaps and errors of the store are
/// outlived; what is known ages meanwhile until the verdicts are Unknown.
/// </summary>
/// <param name="store">Where the observers write.</param>
/// <param name="logger">Where errors of the store go.</param>
internal sealed class HealthWatch(ClusterConfig config, IClusterStore store, TimeProvider time, ILogger<HealthWatch> logger)
{
    private static readonly TimeSpan Retry = TimeSpan.FromSeconds(1);

    private readonly VoteLedger _ledger = new(time);

    /// <summary>What the observers agree on now: who votes, how many are needed, and a verdict on every node.</summary>
    public ConsensusView Now() => HealthConsensus.Judge(_ledger.Views(), config.Nodes.Select(n => n.Name), config.Health);

    /// <summary>Follows until <paramref name="cancellationToken"/> ends it.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        var key = new KeyLoop(store, StoreKeys.Health, isPrefix: true, Retry, time, e => HealthLog.WatchFailed(logger, e.Message));
        var heard = 0L;
        try
        {
            await key.RunAsync(ApplyAsync, cancellationToken);
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
        }

        async Task ApplyAsync(StoreEvent change)
        {
            // After a silence this may be the first of many that waited, this process having been frozen or cut off: old words that would
            // look fresh.
            var late = time.GetElapsedTime(heard) >= config.Health.FailoverTimeout / 2;
            heard = time.GetTimestamp();
            if (change is StoreEvent.Current || late || !_ledger.Apply(change))
            {
                _ledger.Replace((change as StoreEvent.Current ?? await key.ReadAsync(cancellationToken)).Range);
            }
        }
    }
}
