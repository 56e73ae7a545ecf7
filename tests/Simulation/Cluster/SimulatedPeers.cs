using PgCluster.Engine.Ports;

namespace PgCluster.Tests.Simulation.Cluster;

/// <summary>The agents and servers of the cluster, as one process reaches them over the network.</summary>
internal sealed class SimulatedPeers(SimulatedProcess caller, SimulatedCluster cluster) : IClusterPeers
{
    private readonly Dictionary<string, INodeAgent> _agents = [];

    public INodeAgent Node(string name)
    {
        if (!_agents.TryGetValue(name, out var agent))
        {
            _agents[name] = agent = Connect<INodeAgent>(name, a => a.Commands, Reason.AgentUnreachable);
        }

        return agent;
    }

    public IPoolerAgent Pooler(string name, string keeper) => Connect<IPoolerAgent>(name, a => a.Keeper!, Reason.PoolerUnreachable);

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

    private TPort Connect<TPort>(string name, Func<Agent, object> service, Reason unreachable)
    {
        var node = cluster[name];
        return RemoteProxy.To<TPort>(
            caller, new(node.Host, () => node.Agent is { Listens: true } agent ? (agent.Process, service(agent)) : null, unreachable));
    }
}
