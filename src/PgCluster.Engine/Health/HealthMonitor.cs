using Microsoft.Extensions.Logging;

namespace PgCluster.Engine.Health;

/// <summary>
/// One observer: looks at all nodes at once, keeps its own view of each, and writes what it saw as one key under its lease; again on the
/// last beat within health.interval. Looks are most of what an idle agent costs, so every other one is left out while all is well. A store
/// that fails is logged and outlived; the own view goes on without it.
/// </summary>
/// <param name="observer">Its name: no two observers may have the same; an agent's is that of its node.</param>
/// <param name="store">Where it writes.</param>
/// <param name="peers">The way to the nodes.</param>
/// <param name="logger">Where errors of the store go.</param>
internal sealed class HealthMonitor(
    string observer, ClusterConfig config, IClusterStore store, IClusterPeers peers, TimeProvider time, ILogger<HealthMonitor> logger)
{
    private readonly NodeProber _prober = new(peers, config, config.Health.ProbeTimeout, time);
    private readonly Dictionary<string, NodeHealthTracker> _nodes = config.Nodes.ToDictionary(
        n => n.Name, n => new NodeHealthTracker(n.Name, time), StringComparer.Ordinal);
    private readonly KeptLease _lease = new(store, config.Health.ObserverTimeout, time);
    private readonly Episode _trouble = new(time);
    private long _writtenAt;
    private volatile bool _written;

    /// <summary>Called after each round of probes.</summary>
    public Action? Probed { get; set; }

    /// <summary>How long ago a round was written last; null before the first.</summary>
    public TimeSpan? SinceWritten => _written ? time.GetElapsedTime(Interlocked.Read(ref _writtenAt)) : null;

    /// <summary>This observer's own view of a node.</summary>
    public HealthState LocalState(string node) => _nodes.GetValueOrDefault(node)?.State ?? HealthState.Unknown;

    /// <summary>The last look at a node; null before the first.</summary>
    public NodeProbe? LastProbe(string node) => _nodes.GetValueOrDefault(node)?.Last;

    /// <summary>The servers as their agents described them at the last look, within health.failover_timeout.</summary>
    public IReadOnlyList<PostgresStatus> Servers =>
        [
            .. _nodes.Values.Select(n => n.Last)
                .Where(p => p is not null && time.GetElapsedTime(p.StartedAt) < config.Health.FailoverTimeout)
                .Select(p => p!.Report?.Postgres).OfType<PostgresStatus>()
        ];

    /// <summary>True while every agent answers.</summary>
    public bool HearsAll => Servers.Count == _nodes.Count;

    /// <summary>True while more than half of the agents answer.</summary>
    public bool HearsMost => Servers.Count * 2 > _nodes.Count;

    /// <summary>True when a look may be left out: every node is well, and what was seen of it outlasts the next two looks.</summary>
    private bool IsCalm => _nodes.Values.All(n => n.State == HealthState.Healthy)
        && 2 * ((2 * config.Health.Interval) + config.Health.ProbeTimeout) < config.Health.FailoverTimeout;

    /// <summary>Works until one of the tokens ends it.</summary>
    /// <param name="stop">The key goes with it.</param>
    /// <param name="followed">The observer's next process writes the key from then on: it stays for that one.</param>
    public async Task RunAsync(CancellationToken stop, CancellationToken followed = default)
    {
        using var either = CancellationTokenSource.CreateLinkedTokenSource(stop, followed);
        var cancellationToken = either.Token;
        try
        {
            var hasLooked = false;
            while (true)
            {
                hasLooked = !(hasLooked && IsCalm);
                if (hasLooked)
                {
                    await LookAsync(cancellationToken);
                }

                await TryWriteAsync(cancellationToken);
                await Task.Delay(time.AlignToTick(config.Health.Interval), time, cancellationToken);
            }
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
        }
        finally
        {
            await _lease.EndAsync(followed.IsCancellationRequested);
        }
    }

    private async Task LookAsync(CancellationToken cancellationToken)
    {
        foreach (var probe in await _prober.ProbeAllAsync(cancellationToken))
        {
            var node = _nodes[probe.Node];
            var before = node.State;
            node.Record(probe);
            if (node.State != before)
            {
                HealthLog.Turned(logger, observer, probe.Node, node.State, probe.Detail);
            }
        }

        Probed?.Invoke();
    }

    private async Task TryWriteAsync(CancellationToken cancellationToken)
    {
        // One budget for lease and key: a store that hangs must not keep the next look at the nodes waiting for long.
        using var budget = new TimeLimit(config.Etcd.Timeout, time, cancellationToken);
        try
        {
            await WriteAsync(budget.Token);
            Interlocked.Exchange(ref _writtenAt, time.GetTimestamp());
            _written = true;
        }
        catch (Exception e) when (e is PgClusterException or OperationCanceledException && !cancellationToken.IsCancellationRequested)
        {
            if (_trouble.IsNews())
            {
                var timeout = DurationText.Format(config.Etcd.Timeout);
                var error = e is PgClusterException ? e.Message : $"no response within {timeout} (etcd.timeout)";
                HealthLog.WriteFailed(logger, observer, error);
            }
        }
    }

    private async Task WriteAsync(CancellationToken cancellationToken)
    {
        var lease = await _lease.GetAsync(cancellationToken);

        // The ages are taken last: whatever came before has made them older.
        var report = new HealthReport(observer, time.GetUtcNow(), [.. _nodes.Values.Select(n => n.Vote()).OfType<HealthVote>()]);
        await store.PutAsync(StoreKeys.Health + observer, report.ToJson(), lease, cancellationToken);
    }
}

/// <summary>Log messages of monitors (2300) and watches of health (2310). Ids are stable.</summary>
internal static partial class HealthLog
{
    [LoggerMessage(2300, LogLevel.Warning, "Could not write the health votes of {Observer} to etcd: {Error}")]
    public static partial void WriteFailed(ILogger logger, string observer, string error);

    [LoggerMessage(2301, LogLevel.Information, "Observer {Observer} now reports {Node} as {State}: {Detail}")]
    public static partial void Turned(ILogger logger, string observer, string node, HealthState state, string detail);

    [LoggerMessage(2310, LogLevel.Warning, "Could not watch the health votes in etcd, retrying: {Error}")]
    public static partial void WatchFailed(ILogger logger, string error);
}
