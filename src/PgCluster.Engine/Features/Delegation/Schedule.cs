using System.Globalization;
using System.Text.Json;
using PgCluster.Engine.Features.Maintenance;
using PgCluster.Engine.Operations;

namespace PgCluster.Engine.Features.Delegation;

/// <summary>The scheduled operations in etcd.</summary>
internal static class Schedule
{
    // One transaction can delete all of them.
    private const int Most = 50;

    /// <summary>The operations with their keys, the earliest first.</summary>
    public static IReadOnlyList<(ScheduledOperation Operation, StoreEntry Entry)> From(IEnumerable<StoreEntry> entries) =>
    [
        .. from entry in entries
           let operation = EngineJson.Read(entry.Value, EngineJson.Default.ScheduledOperation)
           where operation is not null
           orderby operation.At
           select (operation, entry),
    ];

    public static async Task<IReadOnlyList<(ScheduledOperation Operation, StoreEntry Entry)>> ReadAsync(
        IClusterStore store, CancellationToken cancellationToken) =>
        From((await store.ListAsync(StoreKeys.Scheduled, cancellationToken)).Entries);

    public static StoreOperation.Put Put(ScheduledOperation operation) =>
        new(StoreKeys.Scheduled + operation.Id, JsonSerializer.Serialize(operation, EngineJson.Default.ScheduledOperation));

    /// <summary>Marks an operation as started. The value has a unique id, by which its writer can recognize it.</summary>
    public static StoreOperation.Put CreateMark(ScheduledOperation operation)
    {
        var value = JsonSerializer.SerializeToNode(operation with { IsStarted = true }, EngineJson.Default.ScheduledOperation)!;
        value["start_id"] = Guid.NewGuid().ToString("n");
        return new(StoreKeys.Scheduled + operation.Id, value.ToJsonString());
    }

    /// <summary>The operation that carries a scheduled one out.</summary>
    public static ClusterOperation Create(ClusterScope cluster, ScheduledOperation due) => due.Kind switch
    {
        OperationKinds.Failover => FailoverOperation.For(
            cluster,
            new() { Target = due.Target, Site = due.Site, BlockerPolicy = due.BlockerPolicy, Why = WhyOf(due), Actor = due.Actor }),
        OperationKinds.Restart => new RestartOperation(
            cluster,
            new() { Nodes = due.Nodes.Count == 0 ? null : due.Nodes, PendingOnly = due.PendingOnly, Why = WhyOf(due), Actor = due.Actor }),
        _ => throw new PgClusterException(Reason.NotSupportedHere, $"this version cannot run a scheduled operation of kind {due.Kind}"),
    };

    public static string WhyOf(ScheduledOperation due) =>
        $"scheduled for {due.At.ToUniversalTime():u}{(due.Why.Length > 0 ? $": {due.Why}" : "")}";

    /// <summary>Checks a request, and returns it with the current primary and the checks that would fail now. Changes nothing.</summary>
    /// <exception cref="PgClusterException">It could never run.</exception>
    public static async Task<(ScheduledOperation Operation, IReadOnlyList<PreflightCheck> Obstacles)> PlanAsync(
        ClusterScope cluster, ScheduledOperation request, CancellationToken cancellationToken)
    {
        // The time is read first, because the checks can take seconds, for example while a node is down.
        var requestedAt = cluster.Time.GetUtcNow();
        request = request with { Site = request.Site is { } typed ? cluster.Config.SiteNamed(typed) : null };
        var others = await ReadAsync(cluster.Store, cancellationToken);
        var plan = await Create(cluster, request).PlanAsync(cancellationToken);
        var nodes = await new ClusterObserver(cluster).ObserveNodesAsync(cancellationToken);
        var failed = plan.Checks.Where(c => c.Status == CheckStatus.Failed).ToArray();
        var isFailover = request.Kind == OperationKinds.Failover;
        var problem = FindProblem(cluster.Config, request, requestedAt, others, plan)
            ?? failed.FirstOrDefault(c => c.Reason == Reason.NodeNotFound)?.Evidence
            ?? VersionChecks.CurrentAgents(nodes.Select(n => (n.Name, n.Node.AgentVersion)), "run scheduled operations")
                .FirstOrDefault()?.InOneLine();
        return problem is null
            ? (request with { From = isFailover ? plan.From : null }, failed)
            : throw new PgClusterException(Reason.InvalidArgument, $"cannot schedule the {request.Kind}: {problem}");
    }

    /// <exception cref="PgClusterException">It has started, or no longer exists.</exception>
    public static async Task<(ScheduledOperation Operation, StoreEntry Entry)> FindCancellableAsync(
        IClusterStore store, string id, CancellationToken cancellationToken) =>
        (await ReadAsync(store, cancellationToken)).FirstOrDefault(o => o.Operation.Id == id) is { Operation.IsStarted: false } found
            ? found
            : throw NotScheduled(id);

    /// <inheritdoc cref="FindCancellableAsync"/>
    public static async Task CancelAsync(IClusterStore store, string id, CancellationToken cancellationToken)
    {
        var (_, entry) = await FindCancellableAsync(store, id, cancellationToken);
        var commit = await store.CommitAsync(
            [StoreCondition.Unchanged(entry.Key, entry)], [new StoreOperation.Delete(entry.Key)], cancellationToken);
        if (!commit.Succeeded)
        {
            throw NotScheduled(id);
        }
    }

    /// <summary>Why the request does not fit the clock, the other scheduled operations or the current primary; null if it does.</summary>
    private static string? FindProblem(
        ClusterConfig config, ScheduledOperation request, DateTimeOffset requestedAt,
        IReadOnlyList<(ScheduledOperation Operation, StoreEntry Entry)> others, OperationPlan plan)
    {
        if (request.At <= requestedAt)
        {
            return $"the time {request.At.ToUniversalTime():u} is in the past";
        }

        if (others.Count >= Most)
        {
            return string.Create(CultureInfo.InvariantCulture, $"the cluster already has {Most} scheduled operations");
        }

        // The remaining conditions concern only a failover. Its plan.From is the current primary.
        if (request.Kind != OperationKinds.Failover)
        {
            return null;
        }

        if (others.FirstOrDefault(o => o.Operation.Kind == request.Kind).Operation is { } other)
        {
            return $"failover {other.Id} is already scheduled for {other.At.ToUniversalTime():u}; cancel it first";
        }

        if (plan.Forced || plan.From is null)
        {
            return "a failover can be scheduled only while the cluster has a primary";
        }

        if (request.Target == plan.From)
        {
            return $"{plan.From} is already the primary";
        }

        if (request is { Target: null, Site: { } site } && site == config.SiteOf(plan.From))
        {
            return $"the primary is already at the site {site}";
        }

        return null;
    }

    private static PgClusterException NotScheduled(string id) =>
        new(Reason.PlanStale, $"operation {id} is not scheduled, or has already started")
        {
            Target = id,
            Remedy = "run Get-PgScheduledOperation and Get-PgClusterHistory",
        };
}
