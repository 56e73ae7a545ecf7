namespace PgCluster.Engine.Health;

/// <summary>
/// Looks at every server by itself each <see cref="Interval"/>, and tells when two of them accept writes. Each has a loop of its own: one
/// that is silent keeps nobody waiting. What it has seen stays known from one run to the next, so that it can go on with other nodes.
/// </summary>
/// <param name="probe">The way to the servers.</param>
internal sealed class WriterWatch(IServerProbe probe, TimeProvider time)
{
    /// <summary>Time between the end of one look at a server and the next.</summary>
    public static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    private readonly long _origin = time.GetTimestamp();
    private readonly SplitBrainDetector _detector = new();
    private DirectSqlNotice? _notice;
    private string[] _nodes = [];

    /// <summary>Looks until <paramref name="cancellationToken"/> ends it. One run at a time.</summary>
    /// <param name="config">The cluster as it is now.</param>
    /// <param name="changed">Told about a split brain and its end; one at a time, in order.</param>
    /// <param name="warn">Told, once, that servers cannot be asked from here.</param>
    public async Task RunAsync(
        ClusterConfig config, Func<SplitBrainChange, Task> changed, Action<string> warn, CancellationToken cancellationToken)
    {
        _notice ??= new DirectSqlNotice(config.Nodes.Count);
        using var gate = new SemaphoreSlim(1, 1);
        foreach (var gone in _nodes.Except(config.Nodes.Select(n => n.Name), StringComparer.Ordinal))
        {
            // A removed node is no longer probed, so a split brain that involves it would never end.
            var now = time.GetElapsedTime(_origin);
            var look = new ServerProbeResult(gone, ServerAnswer.Silent, now, now, Detail: "it was removed from the cluster");
            await TakeAsync(look);
            await TakeAsync(look);
        }

        _nodes = [.. config.Nodes.Select(n => n.Name)];
        if (_nodes.Length == 0)
        {
            // Nobody to look at yet: whoever calls ends this when there is.
            await Task.Delay(Timeout.InfiniteTimeSpan, time, cancellationToken);
        }

        await Task.WhenAll(config.Nodes.Select(FollowAsync));

        async Task FollowAsync(NodeConfig node)
        {
            while (true)
            {
                var started = time.GetElapsedTime(_origin);
                var look = await probe.LookAsync(node, config.Postgres.ConnectTimeout, cancellationToken);
                look = look with { StartedAt = started, EndedAt = time.GetElapsedTime(_origin) };
                await gate.WaitAsync(cancellationToken);
                try
                {
                    if (_notice.Take(look) is { } text)
                    {
                        warn(text);
                    }

                    await TakeAsync(look);
                }
                finally
                {
                    gate.Release();
                }

                await Task.Delay(Interval, time, cancellationToken);
            }
        }

        async Task TakeAsync(ServerProbeResult look)
        {
            if (_detector.Take(look) is { } change)
            {
                await changed(change);
            }
        }
    }
}
