using Microsoft.Extensions.Logging;
using PgCluster.Engine.Operations;

namespace PgCluster.Engine.Features.Delegation;

/// <summary>
/// Runs the scheduled operations while this node is the primary. Each is started at most once, and each ends with a report in the
/// history, also when it is skipped.
/// </summary>
internal sealed partial class ScheduleLoop(ClusterScope cluster, string self, OperationHost host, ILogger logger)
{
    /// <summary>How late an operation may start. After that, the maintenance window for which it was scheduled may be over.</summary>
    public static readonly TimeSpan Window = TimeSpan.FromMinutes(5);

    private static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(5);

    // The last failed attempt to start each operation, by its id.
    private readonly Dictionary<string, (string Error, long At)> _failures = [];

    // The marks that this loop has sent for operations that it has not run, by the operation's id. etcd may have applied one without
    // confirming it. No other agent writes the same value.
    private readonly Dictionary<string, StoreOperation.Put> _unconfirmedMarks = [];
    private volatile IReadOnlyList<(ScheduledOperation Operation, StoreEntry Entry)> _scheduled = [];

    private IClusterStore Store => cluster.Store;

    private TimeProvider Time => cluster.Time;

    /// <summary>Runs until cancelled.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        var keys = new KeyLoop(Store, StoreKeys.Scheduled, isPrefix: true, cluster.Config.Agent.KeyRetryInterval, Time, _ => { });
        await Task.WhenAll(
            keys.RunAsync(async _ => _scheduled = await Schedule.ReadAsync(Store, cancellationToken), cancellationToken),
            LoopAsync(cancellationToken)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private async Task LoopAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            await Task.Delay(Time.AlignToTick(cluster.Config.Agent.ProbeInterval), Time, cancellationToken);
            foreach (var (due, entry) in _scheduled.Where(o => o.Operation.At <= Time.GetUtcNow()))
            {
                if (_failures.TryGetValue(due.Id, out var failure) && Time.GetElapsedTime(failure.At) < RetryInterval)
                {
                    continue;
                }

                try
                {
                    await TryAsync(entry.Key, cancellationToken);
                    _failures.Remove(due.Id);
                }
                catch (Exception e) when (!cancellationToken.IsCancellationRequested)
                {
                    _failures[due.Id] = (e.Message, Time.GetTimestamp());
                    LogDelayed(logger, e.Message);
                }
            }
        }
    }

    private async Task TryAsync(string key, CancellationToken cancellationToken)
    {
        // Only the leader acts, and only while no operation holds the cluster lock.
        var state = await ClusterState.ReadAsync(Store, cluster.Config, cancellationToken);
        if (state.Leader?.Node != self || state.Lock is not null)
        {
            return;
        }

        // The key is read again, because the watch may not have seen this loop's own mark yet.
        if (await Store.GetAsync(key, cancellationToken) is not { } current || Schedule.From([current]) is not [var (due, entry)])
        {
            return;
        }

        var ownMark = _unconfirmedMarks.GetValueOrDefault(due.Id);
        if (entry.Value == ownMark?.Value)
        {
            due = due with { IsStarted = false };
        }

        // A started operation is left alone until its window has passed, because the agent that started it may still finish it.
        var isLate = Time.GetUtcNow() > due.At + Window;
        if (Time.GetUtcNow() < due.At || (due.IsStarted && !isLate))
        {
            return;
        }

        var cause = _failures.TryGetValue(due.Id, out var failure) ? $": {failure.Error}" : "";
        string? skipped;
        if (due is { IsStarted: true })
        {
            skipped = "its agent stopped while it was running; check the cluster with Test-PgCluster";
        }
        else if (due is { From: { } former } && former != self)
        {
            skipped = $"{self} has replaced {former} as the primary since it was scheduled";
        }
        else if (state.IsSuspended)
        {
            skipped = "the cluster is in maintenance mode";
        }
        else if (isLate)
        {
            skipped = $"it could not start within {DurationText.Format(Window)}{cause}";
        }
        else
        {
            skipped = null;
        }

        if (skipped is not null)
        {
            await FinishAsync(due, entry, skipped, cancellationToken);
            return;
        }

        var operation = Schedule.Create(cluster with { Caller = due.Certificate }, due);
        var plan = await operation.PlanAsync(cancellationToken);

        // LoopAsync retries until the window has passed, and the last error then appears in the report.
        if (plan.Refusal is { } refusal)
        {
            throw refusal;
        }

        if (plan.HasNothingToDo)
        {
            await FinishAsync(due, entry, error: null, cancellationToken);
            return;
        }

        // Mark the operation as started before it runs, so that no agent runs it twice. The transaction fails if it was cancelled or
        // started meanwhile, or if the leader has changed.
        ownMark ??= Schedule.CreateMark(due);
        _unconfirmedMarks[due.Id] = ownMark;
        var started = await Store.CommitAsync(
            [state.Unchanged(StoreKeys.Leader), StoreCondition.Unchanged(entry.Key, entry)], [ownMark], cancellationToken);
        if (!started.Succeeded)
        {
            return;
        }

        _unconfirmedMarks.Remove(due.Id);

        // The operation adopts its own plan only to take the scheduled id, under which its report is then stored.
        if (operation.TryAdopt(plan with { Id = due.Id }))
        {
            await host.RunAsync(operation).WaitAsync(cancellationToken);
            await Store.DeleteAsync(entry.Key, cancellationToken);
        }
    }

    /// <summary>Removes an operation that has not run here, and reports that unless it already has a report.</summary>
    /// <param name="error">Null when there was nothing to do.</param>
    private async Task FinishAsync(ScheduledOperation due, StoreEntry entry, string? error, CancellationToken cancellationToken)
    {
        var report = new OperationReport
        {
            Id = due.Id,
            Kind = due.Kind,
            Cluster = due.Cluster,
            Outcome = (error, due.IsStarted) switch
            {
                (null, _) => OperationOutcome.Succeeded,
                (_, true) => OperationOutcome.NeedsOperator,
                _ => OperationOutcome.RolledBack,
            },
            OldPrimary = self,
            NewPrimary = self,
            Why = Schedule.WhyOf(due) + (error is null ? "; there was nothing to do" : ""),
            Actor = due.Actor,
            Certificate = due.Certificate,
            Steps = [],
            StartedAt = Time.GetUtcNow(),
            Error = error is null ? null : $"the scheduled {due.Kind} {(due.IsStarted ? "has no result" : "was skipped")}: {error}",
            ErrorReason = error is null ? null : Reason.PlanStale,
        };
        var key = StoreKeys.History + due.Id;
        await Store.CommitAsync(
            [StoreCondition.Unchanged(entry.Key, entry)],
            [
                new StoreOperation.Delete(entry.Key),
                .. await Store.GetAsync(key, cancellationToken) is null
                    ? [new StoreOperation.Put(key, OperationHistory.ToJson(report))]
                    : Array.Empty<StoreOperation>(),
            ],
            cancellationToken);
    }

    [LoggerMessage(2410, LogLevel.Warning, "Could not start a scheduled operation; retrying: {Error}")]
    private static partial void LogDelayed(ILogger logger, string error);
}
