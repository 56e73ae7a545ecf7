using Grpc.Core;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.Logging;
using PgCluster.Adapters.Certificates;
using PgCluster.Adapters.Peers;
using PgCluster.Adapters.Process;
using PgCluster.Agent.Clients;
using PgCluster.Agent.Daemons;
using PgCluster.Agent.Services;
using PgCluster.Client;
using PgCluster.Engine.Health;
using PgCluster.Engine.Node;
using PgCluster.Engine.Operations;
using PgCluster.Protos.Pgcm;
using PgCluster.Protos.V1;

namespace PgCluster.Agent.Hosting;

/// <summary>
/// Runs the services that a node's agent has under every cluster manager: the gRPC and HTTP listeners, the health probes, and the control
/// of the node's poolers. The caller uses <see cref="ListenAsync"/>, <see cref="InheritAsync"/> and <see cref="RunAsync"/> in that order.
/// </summary>
internal sealed class NodeServices(
    NodeConfig self, ClusterConfig config, IClusterStore store, NodeParts parts, DaemonHandoff handoff, TimeProvider time,
    ILoggerFactory logs) : IAsyncDisposable
{
    private readonly DaemonServer _server = DaemonServer.Create(self.Agent, self.Http, config, handoff, time);

    // pgsql-cluster-manager's clients have no certificates, so any client that reaches this address can pause poolers and move the primary.
    // It is therefore a separate listener, which only nodes.pgcm enables.
    private readonly DaemonServer? _pgcm = self.Pgcm is { } address ? DaemonServer.CreatePlainText(address, config, handoff, time) : null;
    private readonly StatusListener _status = new(self.Status, config, handoff, time, logs.CreateLogger<StatusListener>());
    private Task _listening = Task.CompletedTask;
    private CheckGauges? _checks;

    public GrpcClusterPeers Peers { get; } = new(config, time);

    public HealthWatch Consensus { get; } = new(config, store, time, logs.CreateLogger<HealthWatch>());

    public ClientWatches Clients { get; } =
        new(config, () => config.Nodes, parts.Poolers, new(self.Name, parts.Server.Traffic, time), time);

    private HealthMonitor Health => field ??= new(self.Name, config, store, Peers, time, logs.CreateLogger<HealthMonitor>());

    private DaemonServer[] Listeners => _pgcm is null ? [_server] : [_server, _pgcm];

    private IEnumerable<DaemonServer> ListenersWithStatus => _status.Server is { } status ? Listeners.Append(status) : Listeners;

    /// <summary>Starts the listeners; they take no calls before <see cref="RunAsync"/>.</summary>
    public Task ListenAsync(AgentLoop node, IPgcmMigration migration, LoadedConfig loaded, params ServerServiceDefinition[] managerServices)
    {
        var pgcm = new PgcmFailoverService(parts.Poolers, migration, time);
        var lag = new LagMeter(node, Health, self.Name, time);

        // After each round of health probes, record the lag. Under systemd, also update the line that systemctl status shows.
        Health.Probed = () =>
        {
            lag.Sample();
            if (ServiceManager.Socket is not null && node.LastStatus is { } status)
            {
                ServiceManager.TellStatus(
                    StatusLine.Of(lag.Measure(node.Describe(status)).Postgres, config, node.IsSuspended, node.StoreReachable));
            }
        };
        _pgcm?.Serve(Failover.BindService(pgcm));
        _server.Serve(
        [
            DaemonKeeper.BindService(new DaemonKeeperService(handoff)),
            NodeAgent.BindService(new NodeAgentService(
                node.Commands, config.Manager, new DataLossCheck(store, Peers, config, time, self.Name), lag,
                () => AgentInspector.Inspect(loaded) with { StatusListenerFault = _status.Fault }, Peers)),
            .. managerServices,
            PoolerKeeper.BindService(new PoolerKeeperService(parts.Poolers)),
            Failover.BindService(pgcm),
            Diagnostics.BindService(new DiagnosticsService(config, self, parts.Poolers, Clients, _ => Task.FromResult(Peers), time)),
        ]);
        _checks = new(token => ClusterConnection.CheckOnceAsync(loaded, time, token), time, logs.CreateLogger<CheckGauges>());
        var health = new HealthGauges(Health, Consensus, config);
        var endpoints = new HealthEndpoints(node, lag, Health, self, config);
        endpoints.Map(_server.App, describesNode: true);
        PoolerEndpoint.Map(_server.App, Clients);
        new MetricsEndpoint(node, parts.Poolers, lag, health, _checks, Clients, config.Name, self.Name, loaded.File).Map(_server.App);
        _listening = Task.Run(() => Task.WhenAll(Listeners.Select(l => l.StartAsync()).Append(_status.StartAsync(MapStatus))));
        return _listening;

        void MapStatus(IEndpointRouteBuilder routes)
        {
            endpoints.Map(routes, describesNode: false);
            PoolerEndpoint.Map(routes, Clients);
        }
    }

    /// <summary>Waits until the predecessor, if any, has stopped its work and transferred its state.</summary>
    public async Task InheritAsync(CancellationToken cancellationToken)
    {
        await handoff.ReadyAsync(cancellationToken);
        if (handoff.TakeInherited() is { } inherited)
        {
            parts.ContinueFrom(inherited);
        }
    }

    /// <summary>Runs until a successor requests the handoff or <paramref name="stop"/> is cancelled. Always cancels it on return.</summary>
    /// <param name="beside">A further loop, which runs the scheduled operations; null for none.</param>
    /// <param name="untilIdle">Waits for further work that a handoff must not interrupt.</param>
    public async Task RunAsync(
        AgentLoop node, HandoffAttempt attempt, CancellationTokenSource stop, Func<CancellationToken, Task>? beside = null,
        Func<Task>? untilIdle = null)
    {
        Array.ForEach(Listeners, l => l.Open());

        // DrainAsync lets running requests finish before a requested stop. UntilAtRest delays a handoff until it interrupts no work.
        handoff.Orders.DrainAsync = deadline => Task.WhenAll(ListenersWithStatus.Select(l => l.UntilUnusedAsync(deadline)));
        handoff.UntilAtRest = async token =>
        {
            if (untilIdle is not null)
            {
                await untilIdle().WaitAsync(token);
            }

            await node.WaitUntilIdleAsync(token);
            await Task.WhenAll(Listeners.Select(l => l.WaitUntilIdleAsync(token)));
        };
        Task[] work =
        [
            node.RunAsync(stop.Token),
            node.Loops.RunAsync(
                [
                    ("health probes", token => Health.RunAsync(token, attempt.Asked)), ("health consensus", Consensus.RunAsync),
                    ("callbacks", token => config.Agent.Callback.Count == 0 ? Task.CompletedTask : RunCallbacksAsync(node, token)),
                    ("certificate renewal", token => WatchCertificateAsync(node, token)),
                    ("scheduled operations", beside ?? (_ => Task.CompletedTask)), .. Clients.Loops,
                ],
                stop.Token),
            _pgcm is null ? Task.CompletedTask : ServeAsync(_pgcm, []),
            ServeStatusAsync(),
            .. parts.Poolers.Select(p => ControlledPoolers.ServeAsync(p, config, store, time, logs, stop.Token, attempt.Asked)),
        ];
        try
        {
            await ServeAsync(_server, work);
        }
        finally
        {
            await stop.CancelAsync();
            await Task.WhenAll(work).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        // Serves until the stop or the handoff, or until one of the watched tasks fails.
        async Task ServeStatusAsync()
        {
            await _listening;
            await _status.RunAsync(stop.Token, attempt.Asked);
        }

        async Task ServeAsync(DaemonServer listener, Task[] watched)
        {
            await _listening;
            await listener.RunUntilAsync(watched, stop.Token, attempt.Asked);
        }
    }

    public async ValueTask DisposeAsync()
    {
        Peers.Dispose();
        await Clients.DisposeAsync();
        if (_checks is not null)
        {
            await _checks.DisposeAsync();
        }

        await _status.DisposeAsync();
        foreach (var listener in Listeners)
        {
            await listener.DisposeAsync();
        }
    }

    private Task WatchCertificateAsync(AgentLoop node, CancellationToken cancellationToken)
    {
        var renewal = new CertificateRenewal(
            config, self.Name, CertificateExpiry.Postgres, new(self.Host, self.Port), time, logs.CreateLogger<CertificateRenewal>());
        return renewal.RunAsync(ReloadAsync, cancellationToken);

        Task ReloadAsync(CancellationToken token)
        {
            var postmaster = node.LastStatus is { PostmasterPid: > 0 and var pid } ? ProcessIdentity.Find(pid) : null;
            if (postmaster?.Signal(UnixSignal.Hangup) != true)
            {
                throw new PgClusterException(Reason.PostgresUnavailable, "the agent has not found its postmaster");
            }

            return Task.CompletedTask;
        }
    }

    private async Task RunCallbacksAsync(AgentLoop node, CancellationToken cancellationToken)
    {
        var program = config.Agent.Callback;
        var callback = new RoleCallback(
            (happened, role, token) =>
            {
                using var rights = ConfiguredRights.ToRun(program[0]);

                // agent.callback is a program with its first arguments. The event, the role and the cluster's name are appended.
                return ProgramRunner.RunCheckedAsync(
                    new(program[0], [.. program.Skip(1), happened, role, config.Name]) { MayLeaveChildren = true },
                    Reason.InvalidConfiguration, config.Roles.HookTimeout, time, token);
            },
            logs.CreateLogger<RoleCallback>());
        node.Probed = callback.Observe;
        await callback.RunAsync(cancellationToken);
    }
}
