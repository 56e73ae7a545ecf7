using PgCluster.Tests.Simulation.Pooling;
using PgCluster.Tests.Simulation.Postgres;

namespace PgCluster.Tests.Simulation.Cluster;

/// <summary>A host of the cluster and what its service manager starts: the guard, the agent, and a pooler on some hosts.</summary>
internal sealed class Node(SimulatedCluster cluster, Server server, PoolerSite? pooler)
{
    private SimulatedGuard? _guard;
    private Agent? _agent;

    public string Name => server.Name;

    public Host Host => server.Host;

    public Server Server => server;

    public PoolerSite? Pooler => pooler;

    public Agent? Agent => _agent is { Process.IsAlive: true } ? _agent : null;

    public void Boot()
    {
        Host.PowerOn();
        _guard = new(server);
        pooler?.Boot();
        StartAgent();
    }

    /// <summary>Does nothing while an agent runs or the host is off.</summary>
    public void StartAgent()
    {
        if (Host.IsOn && Agent is null)
        {
            _agent = new(this, cluster, _guard!);
        }
    }
}
