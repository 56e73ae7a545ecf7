using Microsoft.Extensions.Logging;
using PgCluster.Engine.Node;

namespace PgCluster.Engine.Features.Settings;

/// <summary>
/// Keeps the node's files at the revision that etcd names for it. The main loop only passes on what it has read, so a slow disk cannot
/// delay a failover. This loop sleeps while the cluster manages no settings.
/// </summary>
internal sealed partial class SettingsLoop(IAgentBasics node, IStoreView etcd, ILocalServer local, LimitRestart limits) : NodeDuty
{
    private volatile TaskCompletionSource _changed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile bool _isManaged;

    // Why the record in etcd cannot be used; null if it can.
    private volatile string? _unreadable;

    // The inputs of the last Observe. The cluster lock is one, because a rollout applies only while its lock is held.
    private (string? Json, string? Maps, long? Lock) _seen;

    /// <summary>Null while the cluster has no managed settings.</summary>
    public SettingsStatus? Status { get; private set; }

    public ISettingsAgent Commands => new SettingsCommands(node, local, () => Status);

    public override IEnumerable<string> Keys => [StoreKeys.Settings, StoreKeys.UserMaps];

    public override IEnumerable<(string Name, Func<CancellationToken, Task> RunAsync)> Loops => [("settings", RunAsync)];

    public override NodeReport AddTo(NodeReport report) => report with { Settings = Status };

    public override void Observe(ClusterState state)
    {
        // Leave the files alone if the agent does not manage its server yet, or if the data belongs to another cluster.
        var isOurs = local.WaitsFor is null && etcd.Cluster?.IsForeign(local.Status?.SystemIdentifier) != true;
        var entry = isOurs ? state[StoreKeys.Settings] : null;
        var maps = state[StoreKeys.UserMaps];
        var seen = (entry?.Value, maps?.Value, entry is null ? null : state.Lock?.CreateRevision);
        if (seen == _seen)
        {
            return;
        }

        _seen = seen;
        _isManaged = entry is not null;
        try
        {
            var name = node.Self.Name;
            local.Server.Configuration.Desired = SettingsRecord.Read(entry, maps) is { } record
                ? ManagedFilesRule.For(record.For(name, state.Lock), node.Config, name) with { LastNumber = record.LastNumber }
                : null;
            _unreadable = null;
        }
        catch (PgClusterException e)
        {
            // A record that this version cannot use must not stop the main loop.
            local.Server.Configuration.Desired = null;
            _unreadable = e.Message;
        }

        _changed.TrySetResult();
    }

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            var interval = _isManaged ? node.Config.Agent.ProbeInterval : Timeout.InfiniteTimeSpan;
            await _changed.Task.WaitAsync(interval, node.Time, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            cancellationToken.ThrowIfCancellationRequested();
            _changed = new(TaskCreationOptions.RunContinuationsAsynchronously);
            if (!_isManaged)
            {
                Status = null;
            }

            // Write the files only if there is no job, or one that only starts the server. Any other job owns the data directory.
            else if (local.Status is { Data: DataDirectoryState.Cluster, Restoring: false } && local.Job?.Info.OnlyStarts() != false)
            {
                await ReconcileAsync(cancellationToken);
            }
        }
    }

    private async Task ReconcileAsync(CancellationToken cancellationToken)
    {
        try
        {
            var status = await local.Server.Configuration.ApplyAsync(cancellationToken);
            Report(status with { Error = _unreadable ?? status.Error });
            await limits.RunIfNeededAsync(cancellationToken);
        }
#pragma warning disable CA1031 // This loop must survive any error, or the node would stay at an old revision.
        catch (Exception e) when (!cancellationToken.IsCancellationRequested)
#pragma warning restore CA1031
        {
            Report((Status ?? new(0)) with { Error = e.Message });
        }
    }

    private void Report(SettingsStatus status)
    {
        if (status.Error is { } error && error != Status?.Error)
        {
            LogFailed(node.Logger, error);
        }
        else if (status.Error is null && status.Revision != Status?.Revision)
        {
            LogApplied(node.Logger, status.Revision);
        }

        Status = status;
    }

    [LoggerMessage(2400, LogLevel.Information, "The configuration files have revision {Revision} of the cluster's settings")]
    private static partial void LogApplied(ILogger logger, long revision);

    [LoggerMessage(2401, LogLevel.Warning, "Could not apply the cluster's settings: {Error}")]
    private static partial void LogFailed(ILogger logger, string error);
}
