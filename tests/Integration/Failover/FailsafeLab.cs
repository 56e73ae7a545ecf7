using PgCluster.Tests.Integration.Upgrade;

namespace PgCluster.Tests.Integration.Failover;

/// <summary>A cluster whose leader may go on without etcd, with the shortest lease.</summary>
public sealed class FailsafeLab : UpgradeLab
{
    protected override Dictionary<string, string> Settings => new(base.Settings) { ["leader.ttl"] = "3s", ["etcd.timeout"] = "1s" };
}
