using PgCluster.Engine.Features.Backups;
using PgCluster.Engine.Features.Daemons;
using PgCluster.Engine.Features.Delegation;
using PgCluster.Engine.Features.MajorUpgrade;
using PgCluster.Engine.Features.Settings;
using PgCluster.Engine.Features.VirtualAddress;

namespace PgCluster.Tests.Simulation.Cluster;

/// <summary>The agents and servers of the cluster, as one process reaches them over the network.</summary>
internal sealed class SimulatedPeers(SimulatedProcess caller, SimulatedCluster cluster) : IClusterPeers
{
    private readonly Dictionary<string, INodeAgent> _agents = [];

    public INodeAgent Node(string name)
    {
        if (!_agents.TryGetValue(name, out var agent))
        {
            _agents[name] = agent = Connect<INodeAgent>(name, a => a.Supervisor.Commands, Reason.AgentUnreachable);
        }

        return agent;
    }

    public ILeaseGrantor Grantor(string name) => Connect<ILeaseGrantor>(name, a => a.Supervisor.Grantor, Reason.AgentUnreachable);

    public IOperationHost Operations(string name) => Connect<IOperationHost>(name, a => a.Operations, Reason.AgentUnreachable);

    public IPoolerAgent Pooler(string name, string keeper) => Connect<IPoolerAgent>(name, a => a.Keeper!, Reason.PoolerUnreachable);

    public ISettingsAgent Settings(string name) => Connect<ISettingsAgent>(name, a => a.Supervisor.Settings, Reason.AgentUnreachable);

    public IBackupAgent Backups(string name) => Connect<IBackupAgent>(name, a => a.Supervisor.Backups, Reason.AgentUnreachable);

    public IUpgradeAgent Upgrades(string name) => Connect<IUpgradeAgent>(name, a => a.Supervisor.Upgrades, Reason.AgentUnreachable);

    public IAddressAgent Address(string name) => Connect<IAddressAgent>(name, a => a.Address!, Reason.AgentUnreachable);

    public IDaemonControl Daemons(string keeper) => throw new NotSupportedException();

    public async Task<bool> PostgresAnswersAsync(string host, int port, CancellationToken cancellationToken)
    {
        var (server, network, timeout) = (cluster[host].Server, caller.World.Network, cluster.Config.Postgres.ConnectTimeout);
        var roundTrips = network.Latency(caller.Host, server.Host) * 4;
        if (roundTrips < timeout && network.Connects(caller.Host, server.Host) && server.Postmaster?.Process.IsFrozen != true)
        {
            await caller.After(roundTrips);
            return server.Postmaster is not null;
        }

        await Task.Delay(timeout, caller.Clock, cancellationToken);
        return false;
    }

    /// <summary>A frozen host stands for a paused virtual machine, whose kernel does not respond either.</summary>
    public async Task<bool> HostAnswersAsync(string node, CancellationToken cancellationToken)
    {
        var (host, network) = (cluster[node].Host, caller.World.Network);
        var answers = host is { IsOn: true, IsFrozen: false } && network.Connects(caller.Host, host)
            && !network.IsBlocked(caller.Host, host);
        await Task.Delay(answers ? network.Latency(caller.Host, host) * 2 : Timeout.InfiniteTimeSpan, caller.Clock, cancellationToken);
        return true;
    }

    private TPort Connect<TPort>(string name, Func<Agent, object> service, Reason unreachable)
    {
        var node = cluster[name];
        return RemoteProxy.To<TPort>(
            caller, new(node.Host, () => node.Agent is { Listens: true } agent ? (agent.Process, service(agent)) : null, unreachable));
    }
}
