using PgCluster.Tests.Integration.Failover;

namespace PgCluster.Tests.Integration.Membership;

/// <summary>A cluster whose leader names the synchronous standbys, to which nodes come and from which they go.</summary>
public sealed class MembersLab : ClusterLab
{
    // The leader's role adjustment may hold the cluster lock.
    protected override Dictionary<string, string> Settings => new()
    {
        ["roles.voters"] = "4",
        ["failover.lock_timeout"] = "20s",
    };
}
