using PgCluster.Engine.Native;
using PgCluster.Engine.Operations;
using PgCluster.Engine.State;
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

    /// <inheritdoc cref="RunAsync(Func{ClusterScope, ClusterOperation})"/>
    public Task<OperationOutcome?> FailOverAsync(FailoverRequest request) => RunAsync(scope => FailoverOperation.For(scope, request));

    /// <summary>Null when the plan was refused or the client was killed.</summary>
    public Task<OperationOutcome?> RunAsync(Func<ClusterScope, ClusterOperation> create) =>
        RunAsync<OperationOutcome>(async (scope, client) =>
        {
            var operation = create(scope);
            var plan = await operation.PlanAsync(default);
            host.World.Trace?.Write(client.Name, $"{plan.Kind}{(plan.Forced ? ", forced" : "")}: from {plan.From} to {plan.To}");
            var report = await operation.RunAsync(null, default);
            host.World.Trace?.Write(
                client.Name,
                $"{report.Outcome}{string.Concat(report.Steps.Where(s => !s.Succeeded).Select(s => $"; {s.Name}: {s.Detail}"))}");
            return report.Outcome;
        });

    /// <inheritdoc cref="RunAsync(Func{ClusterScope, ClusterOperation})"/>
    public Task<T?> RunAsync<T>(Func<ClusterScope, SimulatedProcess, Task<T>> work)
        where T : struct
    {
        var (client, config, ended) = (host.Spawn("client"), cluster.Config, new TaskCompletionSource<T?>());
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
