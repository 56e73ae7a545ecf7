namespace PgCluster.Engine.Health;

/// <summary>
/// Reads the observers' reports for a one-time query. A stored report may be as old as its lease, so the reader waits until every observer
/// has written again, for at most two rounds.
/// </summary>
internal sealed class HealthReader(IClusterStore store, ClusterConfig config, TimeProvider time)
{
    /// <summary>Returns every report with its age.</summary>
    /// <exception cref="PgClusterException">etcd does not respond.</exception>
    public async Task<IReadOnlyList<ObserverView>> ReadAsync(CancellationToken cancellationToken)
    {
        var ledger = new VoteLedger(time);
        var range = await store.ListAsync(StoreKeys.Health, cancellationToken);
        ledger.Replace(range);
        using var patience = new TimeLimit(2 * (config.Health.Interval + config.Health.ProbeTimeout), time, cancellationToken);
        await using (var watch = await store.WatchAsync(StoreKeys.Health, isPrefix: true, range.Revision + 1, cancellationToken))
        {
            try
            {
                if (!ledger.AllWritten)
                {
                    await foreach (var change in watch.ReadAllAsync(patience.Token))
                    {
                        if (!ledger.Apply(change))
                        {
                            ledger.Replace(await store.ListAsync(StoreKeys.Health, cancellationToken));
                        }

                        if (ledger.AllWritten)
                        {
                            break;
                        }
                    }
                }
            }
            catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
            {
                // An observer has not written in time. The age of its report is then based on its own clock.
            }
        }

        cancellationToken.ThrowIfCancellationRequested();
        return ledger.ViewsInDoubt();
    }
}
