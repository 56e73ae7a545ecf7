using PgCluster.Adapters.Pacemaker;
using PgCluster.Adapters.Peers;
using PgCluster.Engine.Native;
using PgCluster.Engine.Operations;
using PgCluster.Engine.Pacemaker;

namespace PgCluster.Client;

/// <summary>Chooses the implementation for a value of cluster.manager.</summary>
internal static class ClusterManagers
{
    public static IClusterManager For(ClusterManager manager, GrpcClusterPeers peers) => manager switch
    {
        ClusterManager.Native => NativeManager.Instance,
        ClusterManager.Pacemaker => new PacemakerManager(node => new GrpcPacemakerAgent(peers.Agent(node))),
        _ => throw new ArgumentOutOfRangeException(nameof(manager), manager, "has no implementation"),
    };
}
