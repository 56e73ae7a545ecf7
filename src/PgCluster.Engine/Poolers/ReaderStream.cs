using System.Threading.Channels;
using Microsoft.Extensions.Logging;

namespace PgCluster.Engine.Poolers;

/// <summary>Adds the standby for the read-only entries to a pooler's targets. Only the first target waits for that choice.</summary>
/// <param name="observe">Returns the nodes; null while the template has no read-only entry.</param>
internal sealed partial class ReaderStream(
    ClusterConfig config, PoolerConfig pooler, Func<CancellationToken, Task<IReadOnlyList<ClusterNode>?>> observe, TimeProvider time,
    ILogger logger)
{
    private readonly Lock _sync = new();
    private WantedTarget? _wanted;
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
                // If the reader is the new primary, one reload changes both entries. A second one would meet the refilling pool.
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

    private ClusterNode? Choose() => ReaderRule.Choose(
        [.. _nodes.Where(node => node.Role != NodeRole.Standby || new PrimaryAddress(node.Host, node.Port) != _wanted?.Target?.Address)],
        pooler, _reader?.Name, config.Failover.MaxLag);

    /// <summary>After a database move, the standbys of this cluster may no longer have the data, so reads follow the writes.</summary>
    private void Write(ChannelWriter<WantedTarget> merged, Action change)
    {
        lock (_sync)
        {
            change();
            if (_wanted is { } wanted)
            {
                merged.TryWrite(wanted.Target is { Database: null } target && _reader is { } reader
                    ? wanted with { Target = target with { Reader = new(reader.Host, reader.Port) } }
                    : wanted);
            }
        }
    }

    [LoggerMessage(2033, LogLevel.Information, "The read-only entries of pooler {Pooler} follow {Node}")]
    private static partial void LogChosen(ILogger logger, string pooler, string node);
}
