using System.Threading.Channels;
using Microsoft.Extensions.Logging;

namespace PgCluster.Engine.Poolers;

/// <summary>
/// Adds the reader to each of a pooler's targets. The reader is the standby that the pooler's read-only database entries point to. It is
/// chosen again at every health interval, and a change repeats the last target with the new reader. Only the first target waits for that
/// choice.
/// </summary>
/// <param name="observe">Returns the nodes; null while the template has no read-only entry.</param>
internal sealed partial class ReaderStream(
    ClusterConfig config, PoolerConfig pooler, Func<CancellationToken, Task<IReadOnlyList<ClusterNode>?>> observe, TimeProvider time,
    ILogger logger)
{
    private readonly Lock _sync = new();

    // The latest target from etcd, without a reader; null before the first.
    private WantedTarget? _wanted;

    // Null while the reads go to the primary.
    private ClusterNode? _reader;
    private IReadOnlyList<ClusterNode> _nodes = [];

    /// <summary>Ends without an exception when cancelled.</summary>
    public IAsyncEnumerable<WantedTarget> AddTo(IAsyncEnumerable<WantedTarget> targets, CancellationToken cancellationToken)
    {
        var merged = Channel.CreateUnbounded<WantedTarget>();
        var hasChosen = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        return Loops.MergeAsync(merged, stop => [ForwardAsync(stop), ChooseAsync(stop)], cancellationToken);

        async Task ForwardAsync(CancellationToken stop)
        {
            // A proxy that restarts would otherwise send the reads to the primary for a moment.
            await hasChosen.Task.WaitAsync(config.Health.Interval, time, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await foreach (var wanted in targets.WithCancellation(stop))
            {
                // The reader is chosen again with each target, because it may just have been promoted. One reload then changes both
                // entries. A second reload would come while PgBouncer is reopening its server connections.
                Write(merged, () =>
                {
                    _wanted = wanted;
                    _reader = Choose();
                });
            }
        }

        async Task ChooseAsync(CancellationToken stop)
        {
            while (true)
            {
                var chosen = await TryChooseAsync(stop);
                if ((chosen?.Name, chosen?.Host, chosen?.Port) != (_reader?.Name, _reader?.Host, _reader?.Port))
                {
                    LogChosen(logger, pooler.Name, chosen?.Name ?? "the primary");
                    Write(merged, () => _reader = chosen);
                }

                hasChosen.TrySetResult();
                await Task.Delay(time.AlignToTick(config.Health.Interval), time, stop);
            }
        }
    }

    private async Task<ClusterNode?> TryChooseAsync(CancellationToken cancellationToken)
    {
        try
        {
            _nodes = await observe(cancellationToken) ?? [];
            return Choose();
        }
        catch (PgClusterException)
        {
            return _reader;
        }
    }

    /// <summary>
    /// Applies <see cref="ReaderRule"/> to the last observation. A standby that has become the target since then is left out.
    /// </summary>
    private ClusterNode? Choose() => ReaderRule.Choose(
        [.. _nodes.Where(node => node.Role != NodeRole.Standby || new PrimaryAddress(node.Host, node.Port) != _wanted?.Target?.Address)],
        pooler, _reader?.Name, config.Failover.MaxLag);

    /// <summary>Applies a change under the lock, and emits the resulting target.</summary>
    private void Write(ChannelWriter<WantedTarget> merged, Action change)
    {
        lock (_sync)
        {
            change();
            if (_wanted is { } wanted)
            {
                merged.TryWrite(wanted is { IsOutsideCluster: false, Target: { } target } && _reader is { } reader
                    ? wanted with { Target = target with { Reader = new(reader.Host, reader.Port) } }
                    : wanted);
            }
        }
    }

    [LoggerMessage(2033, LogLevel.Information, "The read-only entries of pooler {Pooler} follow {Node}")]
    private static partial void LogChosen(ILogger logger, string pooler, string node);
}
