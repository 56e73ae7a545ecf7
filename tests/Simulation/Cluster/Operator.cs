using PgCluster.Engine.Features.Backups;
using PgCluster.Engine.Features.Delegation;
using PgCluster.Engine.Features.Maintenance;
using PgCluster.Engine.Features.MajorUpgrade;
using PgCluster.Engine.Features.Settings;
using PgCluster.Engine.Managers.Native;
using PgCluster.Engine.Operations;
using PgCluster.Tests.Simulation.Etcd;

namespace PgCluster.Tests.Simulation.Cluster;

/// <summary>A DBA's machine, which runs the real operations.</summary>
internal sealed class Operator(SimulatedCluster cluster, Host host)
{
    private readonly List<SimulatedProcess> _clients = [];

    public Host Host => host;

    public Task<bool?> SuspendAsync() => RunAsync(async (scope, _) =>
        await Suspension.BeginAsync(scope.Store, scope.Config, "dba", "work", Seconds(600), false, scope.Time, default) is not null);

    public Task<bool?> ResumeAsync() =>
        RunAsync(async (scope, _) => await Suspension.EndAsync(scope.Store, scope.Config, "dba", false, scope.Time, default) is null);

    /// <summary>True to run operations in the client, as a client or cluster of an older version does.</summary>
    public bool RunsLocally { get; set; }

    /// <summary>How long the operator reads a plan before confirming it.</summary>
    public TimeSpan ConfirmationTime { get; set; }

    public bool IsReadingPlan { get; private set; }

    /// <inheritdoc cref="RunPlannedAsync"/>
    public Task<OperationOutcome?> FailOverAsync(FailoverRequest request) =>
        RunPlannedAsync(scope => FailoverOperation.For(scope, request), order => order with { Failover = request });

    /// <inheritdoc cref="RunPlannedAsync"/>
    public Task<OperationOutcome?> RestartAsync() =>
        RunPlannedAsync(scope => new RestartOperation(scope, new()), order => order with { Restart = new() });

    /// <inheritdoc cref="RunPlannedAsync"/>
    public Task<OperationOutcome?> SuspendAsync(NodeSuspensionRequest request)
    {
        request = request with { Actor = "dba", Why = "work", Length = request.HandsOver ? null : Seconds(600) };
        return RunPlannedAsync(scope => new NodeSuspensionOperation(scope, request), order => order with { Suspension = request });
    }

    public Task<bool?> ResumeAsync(string node) => RunAsync(async (scope, _) =>
        await NodeSuspensions.ResumeAsync(scope.Store, scope.Config, node, "dba", scope.Time, default) is not null);

    /// <inheritdoc cref="RunPlannedAsync"/>
    public Task<OperationOutcome?> SetAsync(string name, string value)
    {
        var request = new SettingsRequest { Values = new Dictionary<string, string?> { [name] = value } };
        return RunPlannedAsync(scope => new SettingsOperation(scope, request), order => order with { Settings = request });
    }

    /// <inheritdoc cref="RunPlannedAsync"/>
    public Task<OperationOutcome?> RestoreAsync(Lsn target, string? node = null, bool force = false)
    {
        var request = new RestoreRequest { To = $"{target}", Node = node, Force = force, Actor = "dba" };
        return RunPlannedAsync(scope => new RestoreOperation(scope, request, TimeZoneInfo.Utc), withRequest: null);
    }

    /// <inheritdoc cref="RunPlannedAsync"/>
    public Task<OperationOutcome?> ReinitializeAsync(string node) =>
        RunPlannedAsync(scope => new RepairOperation(scope, new() { Node = node, Method = RepairMethod.Clone }), withRequest: null);

    /// <inheritdoc cref="RunPlannedAsync"/>
    public Task<OperationOutcome?> UpgradeAsync(int to) =>
        RunPlannedAsync(scope => new UpgradeOperation(scope, new() { To = to }), withRequest: null);

    /// <inheritdoc cref="RunPlannedAsync"/>
    public Task<OperationOutcome?> RollBackUpgradeAsync() =>
        RunPlannedAsync(scope => new UpgradeRollbackOperation(scope, true, null, "", ""), withRequest: null);

    /// <inheritdoc cref="RunPlannedAsync"/>
    public Task<OperationOutcome?> CompleteUpgradeAsync() =>
        RunPlannedAsync(scope => new UpgradeCompletionOperation(scope, "", ""), withRequest: null);

    /// <summary>Null when the plan was refused, the client was killed, or it does not know the result.</summary>
    /// <param name="create">Creates the operation in the client.</param>
    /// <param name="withRequest">Adds the request to the order for an agent. Null for an operation that only the client runs.</param>
    private Task<OperationOutcome?> RunPlannedAsync(
        Func<ClusterScope, ClusterOperation> create, Func<OperationOrder, OperationOrder>? withRequest) =>
        RunAsync<OperationOutcome>(async (scope, client) =>
        {
            var operation = create(scope);
            var plan = await operation.PlanAsync(default);
            host.World.Trace?.Write(client.Name, $"{plan.Kind}{(plan.Forced ? ", forced" : "")}: from {plan.From} to {plan.To}");

            // The exclusions must know what a failover was allowed to do, such as losing data or changing the site.
            if (withRequest?.Invoke(new(plan, scope.Config.Failover)).Failover is { } request)
            {
                cluster.Exclusions.OnRequested(plan.Id, request with { Force = plan.Forced });
            }

            IsReadingPlan = true;
            await Task.Delay(ConfirmationTime, client.Clock);
            IsReadingPlan = false;

            IOperation runner = RunsLocally || withRequest is null ? operation : DelegatedOperation.Of(operation, withRequest);
            var report = await runner.RunAsync(null, default);
            var failedSteps = report.Steps.Where(step => !step.Succeeded).Select(step => $"; {step.Name}: {step.Detail}");
            host.World.Trace?.Write(client.Name, $"{report.Outcome}{string.Concat(failedSteps)}");
            return report.Outcome;
        });

    /// <summary>Runs work in a new client process. Returns null if the work throws or the client is killed.</summary>
    public Task<T?> RunAsync<T>(Func<ClusterScope, SimulatedProcess, Task<T>> work)
        where T : struct
    {
        var (client, ended) = (host.Spawn("client"), new TaskCompletionSource<T?>());
        var config = cluster.Config with { Etcd = cluster.Stores.Declared };
        _clients.Add(client);
        client.Exited.UnsafeRegister(_ => host.World.Outside.Post(() => ended.TrySetResult(null)), null);
        client.Post(() => _ = WorkAsync());
        return ended.Task;

        async Task WorkAsync()
        {
            try
            {
                var store = new SimulatedStore(client, cluster.Etcd, config.Etcd.Timeout);
                var result = await work(
                    new(store, new SimulatedPeers(client, cluster), config, client.Clock, NativeManager.Instance), client);
                host.World.Outside.Post(() => ended.TrySetResult(result));
            }
            catch (PgClusterException e)
            {
                host.World.Trace?.Write(client.Name, $"{e.Reason}: {e.Message}");
            }
            catch (Exception e)
            {
                host.World.Fail($"unexpected exception in an operation: {e}");
            }

            client.Kill();
        }
    }

    public void KillClients()
    {
        _clients.ForEach(client => client.Kill());
        _clients.Clear();
    }
}
