using PgCluster.Engine.Configuration;
using PgCluster.Engine.Operations;

namespace PgCluster.Client;

// Failovers and restarts that the leader's agent runs later.
internal sealed partial class ClusterConnection
{
    /// <inheritdoc cref="Schedule.PlanAsync"/>
    public Task<(ScheduledOperation Operation, IReadOnlyList<PreflightCheck> Obstacles)> PlanScheduleAsync(
        FailoverRequest request, DateTimeOffset at, CancellationToken cancellationToken) => request.Force || request.AllowDataLoss
        ? throw new PgClusterException(
            Reason.InvalidArgument, "a forced failover cannot be scheduled; remove the time, or -Force and -AllowDataLoss")
        : PlanScheduleAsync(
            () => Scheduled(OperationKinds.Failover, at, request.Why, request.Actor) with
            {
                Target = request.Target is { } target ? Named(target) : null,
                BlockerPolicy = request.BlockerPolicy,
            },
            cancellationToken);

    /// <inheritdoc cref="Schedule.PlanAsync"/>
    public Task<(ScheduledOperation Operation, IReadOnlyList<PreflightCheck> Obstacles)> PlanScheduleAsync(
        RestartRequest request, DateTimeOffset at, CancellationToken cancellationToken) => PlanScheduleAsync(
        () => Scheduled(OperationKinds.Restart, at, request.Why, request.Actor) with
        {
            Nodes = [.. (request.Nodes ?? []).Select(Named)],
            PendingOnly = request.PendingOnly,
        },
        cancellationToken);

    /// <summary>Stores an operation that has been planned.</summary>
    public Task ScheduleAsync(ScheduledOperation operation, CancellationToken cancellationToken) =>
        _store.CommitAsync([], [Schedule.Put(operation)], cancellationToken);

    /// <summary>The scheduled operations, the earliest first.</summary>
    public async Task<IReadOnlyList<ScheduledOperation>> GetScheduleAsync(CancellationToken cancellationToken)
    {
        RequireSchedule();
        return [.. (await Schedule.ReadAsync(_store, cancellationToken)).Select(o => o.Operation)];
    }

    /// <inheritdoc cref="Schedule.FindCancellableAsync"/>
    public async Task<ScheduledOperation> FindCancellableAsync(string id, CancellationToken cancellationToken)
    {
        RequireSchedule();
        return (await Schedule.FindCancellableAsync(_store, id, cancellationToken)).Operation;
    }

    /// <inheritdoc cref="Schedule.CancelAsync"/>
    public Task CancelScheduledAsync(string id, CancellationToken cancellationToken)
    {
        RequireSchedule();
        return Schedule.CancelAsync(_store, id, cancellationToken);
    }

    private async Task<(ScheduledOperation, IReadOnlyList<PreflightCheck>)> PlanScheduleAsync(
        Func<ScheduledOperation> request, CancellationToken cancellationToken)
    {
        RequireSchedule();
        return await Schedule.PlanAsync((await _sites.NowAsync(cancellationToken)).Scope, request(), cancellationToken);
    }

    // The history is sorted by id, so the id has the time of the run.
    private ScheduledOperation Scheduled(string kind, DateTimeOffset at, string why, string actor) => new()
    {
        Cluster = Name,
        Id = Guid.CreateVersion7(at > DateTimeOffset.UnixEpoch ? at : DateTimeOffset.UnixEpoch).ToString("n"),
        Kind = kind,
        At = at,
        Why = why,
        Actor = actor,
    };

    private void RequireSchedule() => Require(ManagerCapability.ServerControl, "scheduling an operation", ManagerTask.Schedule);
}
