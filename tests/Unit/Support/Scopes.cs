using PgCluster.Engine.Configuration;
using PgCluster.Engine.Operations;
using PgCluster.Engine.Ports;
using PgCluster.Engine.Store;

namespace PgCluster.Tests.Unit.Support;

/// <summary>A cluster of substitutes under the manager that its configuration names.</summary>
internal static class Scopes
{
    public static ClusterScope Of(IClusterStore store, IClusterPeers peers, ClusterConfig config, TimeProvider? time = null) =>
        new(store, peers, config, time ?? TimeProvider.System, Manager(config.Manager));

    /// <summary>The product's manager, without a connection to any agent.</summary>
    public static IClusterManager Manager(ClusterManager kind) =>
        PgCluster.Client.ClusterManagers.For(new() { Name = "test", Manager = kind }, null!, TimeProvider.System);
}
