using PgCluster.Agent.Hosting;
using PgCluster.Engine.Features.Clients;
using PgCluster.Engine.Features.Delegation;
using PgCluster.Engine.Features.Sites;
using PgCluster.Engine.Features.VirtualAddress;
using PgCluster.Engine.Health;
using PgCluster.Engine.Managers.Native;
using PgCluster.Engine.Node;
using PgCluster.Engine.Operations;
using PgCluster.Engine.Poolers;
using PgCluster.Tests.Simulation.Etcd;
using PgCluster.Tests.Simulation.Pooling;
using PgCluster.Tests.Simulation.Postgres;
using PgCluster.Tests.Simulation.Sites;
using PgCluster.Tests.Simulation.VirtualAddress;

namespace PgCluster.Tests.Simulation.Cluster;

/// <summary>One process of the real agent, composed as <c>pgcluster supervise</c> composes it, on simulated ports.</summary>
internal sealed class Agent
{
    private static readonly TimeSpan HandoffTimeout = Seconds(30);

    private readonly CancellationTokenSource _stop = new();
    private readonly CancellationTokenSource _replaced = new();
    private readonly Func<Task>[] _loops;
    private readonly DrainOnStop _drain;
    private Task _running = Task.CompletedTask;
    private (NodeMemory Node, KeptPause? Pause)? _transferred;

    public Agent(Node node, SimulatedCluster cluster)
    {
        (Process, Config) = (node.Host.Spawn("agent"), node.Config);
        var time = Process.Clock;
        var store = new SimulatedStore(Process, cluster.Stores.Of(Config), Config.Etcd.Timeout);
        cluster.Etcd.Restored += () =>
        {
            HasSeenForgottenRevision = store.HighestRevision > cluster.Etcd.Revision
                || store.LastLeaderRevision > cluster.Etcd.Get(StoreKeys.LastLeader)?.ModRevision;
        };

        var server = new SimulatedServer(Process, node.Server, Config.Postgres.ConnectTimeout);
        server.Backups = Config.Backup.IsEnabled ? server.BackupsIn(cluster.Repository) : null;
        var peers = new SimulatedPeers(Process, cluster);
        var consensus = new HealthWatch(Config, store, time, new ProcessLogger<HealthWatch>(Process));
        var health = new HealthMonitor(node.Name, Config, store, peers, time, new ProcessLogger<HealthMonitor>(Process));
        var scope = new ClusterScope(store, peers, Config, time, NativeManager.Instance);
        node.Guard.Open();
        Supervisor = new(
            Config.Node(node.Name), new ClusterMembership(Config, Members.From([])), server, server, store, peers, consensus, node.Guard,
            time, new ProcessLogger<NodeSupervisor>(Process), "simulated", node.Name);
        SiteStoreFeature.Attach(Supervisor, new SiteHostPort(node, Process, node.StartAgent));
        Operations = new(scope);
        PoolerWatch? clients = null;
        if (Config.AtSite(node.Site).VirtualAddress.IsEnabled)
        {
            clients = node.Pooler?.WatchFrom(Process);
            Address = VirtualAddressFeature.Attach(
                Supervisor, new AddressPort(Process, node, cluster.Address), node.Pooler?.ConsoleFor(Process), clients);
        }

        Keeper = node.Pooler is { } pooler ? new(Process, Config, pooler.Settings, pooler.ConsoleFor(Process)) : null;
        _drain = new(node.Name, scope, new ProcessLogger<DrainOnStop>(Process));
        var schedule = new ScheduleLoop(scope, node.Name, Operations, new ProcessLogger<ScheduleLoop>(Process));
        _loops =
        [
            () => Supervisor.RunAsync(_stop.Token), () => health.RunAsync(_stop.Token, _replaced.Token),
            () => consensus.RunAsync(_stop.Token), () => schedule.RunAsync(_stop.Token),
        ];
        if (clients is not null)
        {
            _loops = [.. _loops, () => Supervisor.Loops.RunAsync([("clients", clients.RunAsync)], _stop.Token)];
        }
    }

    public SimulatedProcess Process { get; }

    public ClusterConfig Config { get; }

    public bool Listens { get; private set; }

    /// <summary>True if it had seen a later revision than the snapshot from which etcd was restored.</summary>
    public bool HasSeenForgottenRevision { get; private set; }

    public NodeSupervisor Supervisor { get; }

    public OperationHost Operations { get; }

    /// <summary>The controller of this host's pooler; null on a host without one.</summary>
    public SimulatedKeeper? Keeper { get; }

    public IAddressAgent? Address { get; }

    public async Task PrepareAsync()
    {
        await Process.After(Process.World.Dice.Between(Ms(20), Ms(200)));
        await Supervisor.LookAsync(default);
    }

    /// <param name="predecessor">The agent whose <see cref="TryHandOffAsync"/> has succeeded; null for none.</param>
    public void Start(Agent? predecessor)
    {
        Supervisor.ContinueFrom(predecessor?._transferred?.Node);
        if (predecessor?._transferred?.Pause is { } pause)
        {
            Keeper!.Leases.RestoreFrom(pause);
        }

        Listens = true;
        _running = Task.WhenAll(
            [.. _loops.Select(RunLoopAsync), _drain.EndAsync(_stop.Token), Keeper?.Leases.RecoverAsync(_stop.Token) ?? Task.CompletedTask]);
    }

    /// <summary>Stops for a successor. Returns false, and continues to run, if the agent does not become idle in time.</summary>
    public async Task<bool> TryHandOffAsync()
    {
        using var limit = new CancellationTokenSource(HandoffTimeout, Process.Clock);
        try
        {
            await Operations.UntilIdleAsync().WaitAsync(limit.Token);
            await Supervisor.WaitUntilIdleAsync(limit.Token);
            while (Process.OpenCalls > 0)
            {
                await Task.Delay(Ms(20), Process.Clock, limit.Token);
            }
        }
        catch (OperationCanceledException)
        {
            return false;
        }

        await _replaced.CancelAsync();
        await StopAsync();
        Supervisor.ExpectSuccessor();
        _transferred = (Supervisor.Memory, Keeper is null ? null : await Keeper.Leases.GiveAwayAsync(default));
        return true;
    }

    public async Task ExitWhenReplacedAsync()
    {
        await Supervisor.RenewUntilReplacedAsync();
        await ExitAsync();
    }

    /// <summary>SIGTERM. When its host shuts down, the agent drains the node and stops PostgreSQL.</summary>
    public async Task TerminateAsync(bool hostShutsDown)
    {
        const string Why = "its host is shutting down";
        await Operations.CloseAsync();
        Supervisor.RetireStandbyLease();
        if (hostShutsDown && Supervisor.Config.Failover.Mode == FailoverMode.Automatic && !Supervisor.IsClusterSuspended)
        {
            await _drain.RunAsync(Why, serverStops: true, default);
        }

        if (hostShutsDown)
        {
            await Supervisor.Shutdown.LeaveAsync(default);
        }

        await StopAsync();
        try
        {
            if (hostShutsDown && Supervisor.Shutdown.IsServerManaged)
            {
                await Supervisor.Shutdown.RunAsync(Why);
            }
        }
        catch (PgClusterException e)
        {
            Process.World.Trace?.Write(Process.Name, e.Message);
        }

        await ExitAsync();
    }

    private async Task StopAsync()
    {
        Listens = false;
        while (Process.OpenCalls > 0)
        {
            await Process.After(Ms(20));
        }

        await _stop.CancelAsync();
        await _running.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await Operations.CloseAsync();
    }

    private async Task ExitAsync()
    {
        await Supervisor.DisposeAsync();
        if (Keeper is not null)
        {
            await Keeper.Leases.DisposeAsync();
        }

        Process.World.Trace?.Write(Process.Name, "exits");
        Process.Kill();
    }

    private async Task RunLoopAsync(Func<Task> loop)
    {
        var running = loop();
        await running.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!_stop.IsCancellationRequested && !_replaced.IsCancellationRequested)
        {
            Process.World.Fail($"a loop of {Process.Name} has ended: {running.Exception?.InnerException}");
        }
    }
}
