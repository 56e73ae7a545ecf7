using System.Threading.Channels;
using Microsoft.Extensions.Logging;
using PgCluster.Engine.State;

namespace PgCluster.Engine.Pooling;

/// <summary>
/// The keys that say where poolers lead, followed: what each is now, then every change, by a watch with a poll as safety net. Errors of the
/// store are logged and outlived.
/// </summary>
internal sealed class PrimaryKeyStream(
    IClusterStore store, IReadOnlyList<string> keys, TimeSpan pollInterval, TimeSpan getTimeout, TimeProvider time,
    ILogger<PrimaryKeyStream> logger)
{
    private static readonly TimeSpan WatchRetry = TimeSpan.FromSeconds(1);

    /// <summary>
    /// Of each key the value of now (null when it is absent), then each newer one, in order of revision. Ends, without an exception, with
    /// the token.
    /// </summary>
    public IAsyncEnumerable<KeyedValue> ReadAllAsync(CancellationToken cancellationToken)
    {
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(pollInterval, TimeSpan.Zero);
        var values = Channel.CreateUnbounded<KeyedValue>(new UnboundedChannelOptions { SingleReader = true });
        return Loops.MergeAsync(values, stop => keys.SelectMany(key => Track(key, values.Writer, stop)), cancellationToken)
            .WithRisingRevisions(CancellationToken.None).WithOneAbsence(CancellationToken.None);
    }

    private Task[] Track(string key, ChannelWriter<KeyedValue> values, CancellationToken cancellationToken)
    {
        var loop = new KeyLoop(store, key, isPrefix: false, WatchRetry, time, e => PoolingLog.WatchFailed(logger, key, e.Message))
        {
            ReadTimeout = getTimeout
        };
        return [loop.RunAsync(Write, cancellationToken), PollAsync()];

        void Write(StoreEvent change) =>
            values.TryWrite(new KeyedValue(key, change.After?.Value, change.After?.ModRevision ?? change.Revision, store.Generation));

        async Task PollAsync()
        {
            while (true)
            {
                await Task.Delay(pollInterval, time, cancellationToken);
                try
                {
                    Write(await loop.ReadAsync(cancellationToken));
                }
                catch (PgClusterException e)
                {
                    PoolingLog.PollFailed(logger, key, e.Message);
                }
            }
        }
    }
}
