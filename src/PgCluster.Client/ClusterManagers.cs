using Microsoft.Extensions.Logging;
using PgCluster.Adapters.Etcd;
using PgCluster.Adapters.Pacemaker;
using PgCluster.Adapters.Patroni;
using PgCluster.Adapters.Peers;
using PgCluster.Adapters.Postgres;
using PgCluster.Engine.Managers.Native;
using PgCluster.Engine.Managers.Pacemaker;
using PgCluster.Engine.Managers.Patroni;
using PgCluster.Engine.Operations;

namespace PgCluster.Client;

/// <summary>Chooses the implementation for a value of cluster.manager.</summary>
internal static class ClusterManagers
{
    public static IClusterManager For(ClusterConfig config, GrpcClusterPeers peers, TimeProvider time) => config.Manager switch
    {
        ClusterManager.Native => NativeManager.Instance,
        ClusterManager.Pacemaker => new PacemakerManager(node => new GrpcPacemakerAgent(peers.Agent(node))),
        ClusterManager.Patroni => new PatroniManager(
            config, new PatroniHttp(config.Patroni, time), new ServerProbe(config, time),
            node => new RemoteServer(node, config, time), time),
        _ => throw new ArgumentOutOfRangeException(nameof(config), config.Manager, "has no implementation"),
    };

    /// <summary>Opens etcd. A manager without agents has no etcd, and gets a store in memory, into which it copies its own state.</summary>
    public static IClusterStore OpenStore(ClusterConfig config, TimeProvider time, ILoggerFactory logs, string? ownHost = null) =>
        config.Manager.Has(ManagerCapability.Agents)
            ? new EtcdStore(StoreOptions.From(config, ownHost), time, logs.CreateLogger<EtcdStore>())
            : new MemoryStore(time);
}
