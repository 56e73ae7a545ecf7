using PgCluster.Tests.Integration.Failover;

namespace PgCluster.Tests.Integration.Roles;

/// <summary>Five nodes of which three vote.</summary>
public sealed class FiveNodesLab : ClusterLab
{
    protected override int Nodes => 5;
}
