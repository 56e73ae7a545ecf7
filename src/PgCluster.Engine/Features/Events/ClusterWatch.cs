using System.Runtime.CompilerServices;
using PgCluster.Engine.Health;

namespace PgCluster.Engine.Features.Events;

/// <summary>
/// Everything that happens to a cluster, from one watch on all its keys. Survives the store's restarts; meanwhile what the observers agree
/// on ages until it is Unknown.
/// </summary>
/// <param name="config">The cluster as its file has it; the members in the store are laid over it.</param>
internal sealed class ClusterWatch(IClusterStore store, ClusterConfig config, TimeProvider time)
{
    private readonly ClusterEventTranslator _translator = new(config);
    private readonly VoteLedger _votes = new(time);
    private readonly long _began = time.GetTimestamp();

    /// <summary>
    /// True to go through what happened during a silence, and not straight to how things stand: each event has the same revision for
    /// everybody then, up to a gap.
    /// </summary>
    public bool SkipsNothing { get; init; }

    /// <summary>False where no health observers vote, so that their absence is not an event.</summary>
    public bool HasObservers { get; init; } = true;

    /// <summary>Adds an event for each crash of a server; null for none.</summary>
    public CrashTranslator? Crashes { get; init; }

    /// <summary>How the cluster stands, then everything that happens, until cancelled. Read it once.</summary>
    /// <exception cref="PgClusterException">The store does not answer at the beginning.</exception>
    public async IAsyncEnumerable<ClusterEvent> ReadAsync([EnumeratorCancellation] CancellationToken cancellationToken)
    {
        // Read first, then watch from the next revision: nothing between the two is lost.
        var everything = await store.ListAsync("", cancellationToken);
        _votes.Replace(Health(everything));
        await using var watch = await store.WatchAsync("", isPrefix: true, everything.Revision + 1, cancellationToken);
        foreach (var entry in everything.Entries)
        {
            Crashes?.Take(entry, time.GetUtcNow());
        }

        yield return _translator.Begin(everything, time.GetUtcNow());

        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var changes = watch.ReadAllAsync(stop.Token).GetAsyncEnumerator(stop.Token);
        var next = changes.MoveNextAsync().AsTask();
        var tick = Task.Delay(config.Health.Interval, time, stop.Token);
        var heard = time.GetTimestamp();
        var stale = false;
        try
        {
            while (true)
            {
                await Task.WhenAny(next, tick);
                cancellationToken.ThrowIfCancellationRequested();
                IReadOnlyList<ClusterEvent> happened = [];
                if (next.IsCompleted)
                {
                    if (!await next)
                    {
                        yield break;
                    }

                    var change = changes.Current;

                    // After a silence this may be the first of many that waited: old words that would look fresh.
                    stale |= time.GetElapsedTime(heard) >= config.Health.FailoverTimeout / 2 || change is StoreEvent.Gap;
                    heard = time.GetTimestamp();
                    happened = _translator.Take(change, time.GetUtcNow());
                    if (change is StoreEvent.Put put && Crashes?.Take(put.Entry, time.GetUtcNow()) is { } crash)
                    {
                        happened = [.. happened, crash];
                    }

                    if (change is StoreEvent.Put { Entry.Key: var key } && IsHealth(key)
                        || change is StoreEvent.Delete { Key: var gone } && IsHealth(gone))
                    {
                        _votes.Apply(change);
                    }

                    next = changes.MoveNextAsync().AsTask();
                }
                else
                {
                    happened = _translator.Settle(time.GetUtcNow());
                    tick = Task.Delay(config.Health.Interval, time, stop.Token);
                }

                foreach (var one in happened)
                {
                    yield return one;
                }

                if (stale && await TryListAsync(cancellationToken) is { } again)
                {
                    stale = false;
                    _votes.Replace(Health(again));
                    foreach (var one in SkipsNothing ? [] : _translator.Resume(again, time.GetUtcNow()))
                    {
                        yield return one;
                    }
                }

                if (!stale && HasObservers && IsHeard)
                {
                    foreach (var one in _translator.Look(
                        HealthConsensus.Judge(_votes.Views(), _translator.Nodes.Select(n => n.Name), config.Health), time.GetUtcNow()))
                    {
                        yield return one;
                    }
                }
            }
        }
        finally
        {
            await stop.CancelAsync();
            await ((Task)next).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await changes.DisposeAsync();
        }
    }

    /// <summary>
    /// A report that was found may be as old as its lease: nothing is concluded before every observer has written again, or had the time
    /// to.
    /// </summary>
    private bool IsHeard => _votes.AllWritten || time.GetElapsedTime(_began) > 2 * (config.Health.Interval + config.Health.ProbeTimeout);

    private static bool IsHealth(string key) => key.StartsWith(StoreKeys.Health, StringComparison.Ordinal);

    private static StoreRange Health(StoreRange everything) =>
        everything with { Entries = [.. everything.Entries.Where(e => IsHealth(e.Key))] };

    private async Task<StoreRange?> TryListAsync(CancellationToken cancellationToken)
    {
        try
        {
            return await store.ListAsync("", cancellationToken);
        }
        catch (PgClusterException)
        {
            // Gone again: the next round tries.
            return null;
        }
    }
}
