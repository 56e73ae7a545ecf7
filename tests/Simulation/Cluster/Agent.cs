using PgCluster.Engine.Agent;
using PgCluster.Engine.Health;
using PgCluster.Engine.Native;
using PgCluster.Engine.Operations;
using PgCluster.Engine.Ports;
using PgCluster.Engine.State;
using PgCluster.Tests.Simulation.Etcd;
using PgCluster.Tests.Simulation.Pooling;
using PgCluster.Tests.Simulation.Postgres;

namespace PgCluster.Tests.Simulation.Cluster;

/// <summary>One process of the real agent, composed as <c>pgcluster supervise</c> composes it, on simulated ports.</summary>
internal sealed class Agent
{
    private NodeSupervisor? _supervisor;

    public Agent(Node node, SimulatedCluster cluster, SimulatedGuard guard)
    {
        Process = node.Host.Spawn("agent");
        Process.Serve(() => RunAsync(node, cluster, guard));
    }

    public SimulatedProcess Process { get; }

    public bool Listens { get; private set; }

    public INodeAgent Commands => _supervisor!.Commands;

    public ILeaseGrantor Grantor => _supervisor!.Grantor;

    public OperationHost? Operations { get; private set; }

    public SimulatedKeeper? Keeper { get; private set; }

    private async Task RunAsync(Node node, SimulatedCluster cluster, SimulatedGuard guard)
    {
        var (config, time) = (cluster.Config, Process.Clock);
        await Process.After(Process.World.Dice.Between(Ms(20), Ms(200)));
        var store = new SimulatedStore(Process, cluster.Etcd, config.Etcd.Timeout);
        var server = new SimulatedServer(Process, node.Server, config.Postgres.ConnectTimeout);
        var peers = new SimulatedPeers(Process, cluster);
        var consensus = new HealthWatch(config, store, time, new ProcessLogger<HealthWatch>(Process));
        var health = new HealthMonitor(node.Name, config, store, peers, time, new ProcessLogger<HealthMonitor>(Process));
        _supervisor = new(
            config.Node(node.Name), new ClusterMembership(config, Members.From([])), server, server, store, peers, consensus, guard, time,
            new ProcessLogger<NodeSupervisor>(Process), "simulated", node.Name);
        Operations = new(new(store, peers, config, time, NativeManager.Instance));
        Keeper = node.Pooler is { } site ? new(Process, config, site.Settings, site.ConsoleFor(Process)) : null;
        await _supervisor.LookAsync(default);
        _supervisor.ContinueFrom(null);
        Listens = true;
        Process.Serve(() => health.RunAsync(default));
        Process.Serve(() => consensus.RunAsync(default));
        await Task.WhenAll(_supervisor.RunAsync(default), Keeper?.Leases.RecoverAsync(default) ?? Task.CompletedTask);
    }
}
