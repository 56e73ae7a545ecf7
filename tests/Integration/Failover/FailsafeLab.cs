using PgCluster.Tests.Integration.Upgrade;

namespace PgCluster.Tests.Integration.Failover;

/// <summary>A cluster with failsafe mode and the shortest leader lease.</summary>
public sealed class FailsafeLab : UpgradeLab
{
    protected override Dictionary<string, string> Settings => new(base.Settings) { ["leader.ttl"] = "3s", ["etcd.timeout"] = "1s" };
}
