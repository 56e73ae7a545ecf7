using PgCluster.Tests.Integration.Failover;

namespace PgCluster.Tests.Integration.Roles;

/// <summary>Four nodes of which three vote, and whoever of them is lost stays a voter until another has its place.</summary>
public sealed class FourProtectedNodesLab : ClusterLab
{
    protected override int Nodes => 4;

    // The leader's role adjustment may hold the cluster lock.
    protected override Dictionary<string, string> Settings => new()
    {
        ["synchronous.mode"] = "protection",
        ["roles.adjustment_interval"] = "1h",
        ["leader.ttl"] = "2m",
        ["failover.lock_timeout"] = "20s",

        // Two of four observers are no majority until the votes of the lost ones have ended.
        ["health.observer_timeout"] = "12s",
    };
}
