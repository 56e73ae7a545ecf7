using System.Threading.Channels;
using Microsoft.Extensions.Logging;

namespace PgCluster.Engine.Poolers;

/// <summary>
/// Streams the etcd keys that say where poolers point: the current values, then every change. It uses a watch, with polling as a fallback.
/// etcd errors are logged and retried.
/// </summary>
internal sealed class PrimaryKeyStream(
    IClusterStore store, IReadOnlyList<string> keys, TimeSpan pollInterval, TimeSpan getTimeout, TimeProvider time,
    ILogger<PrimaryKeyStream> logger)
{
    private static readonly TimeSpan WatchRetry = TimeSpan.FromSeconds(1);

    /// <summary>
    /// Yields each key's current value (null if absent), then each newer one, in revision order. Ends without an exception when cancelled.
    /// </summary>
    public IAsyncEnumerable<KeyedValue> ReadAllAsync(CancellationToken cancellationToken)
    {
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(pollInterval, TimeSpan.Zero);
        var values = Channel.CreateUnbounded<(KeyedValue, long)>(new UnboundedChannelOptions { SingleReader = true });
        return Loops.MergeAsync(values, stop => keys.SelectMany(key => Track(key, values.Writer, stop)), cancellationToken)
            .InOrderOfReading(CancellationToken.None).WithOneAbsence(CancellationToken.None);
    }

    private Task[] Track(string key, ChannelWriter<(KeyedValue, long)> values, CancellationToken cancellationToken)
    {
        var loop = new KeyLoop(store, key, isPrefix: false, WatchRetry, time, e => PoolingLog.WatchFailed(logger, key, e.Message))
        {
            ReadTimeout = getTimeout
        };
        return [loop.RunAsync(Write, cancellationToken), PollAsync()];

        void Write(StoreEvent change) => values.TryWrite(
            (new(key, change.After?.Value, change.After?.ModRevision ?? change.Revision, store.Generation), change.Revision));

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
