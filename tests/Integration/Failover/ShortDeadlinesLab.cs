namespace PgCluster.Tests.Integration.Failover;

/// <summary>A cluster whose leader soon gives up a server that hangs or is in crash recovery.</summary>
public class ShortDeadlinesLab : ClusterLab
{
    protected override Dictionary<string, string> Settings => new()
    {
        ["leader.ttl"] = "6s",
        ["etcd.timeout"] = "2s",
        ["health.failover_timeout"] = "5s",
        ["failover.restart_timeout"] = "3s",
    };
}

/// <summary>The same, where no standby is elected.</summary>
public sealed class ManualShortDeadlinesLab : ShortDeadlinesLab
{
    protected override Dictionary<string, string> Settings => new(base.Settings) { ["failover.mode"] = "manual" };
}

/// <summary>The same, where the leader names the synchronous standbys and continues without them.</summary>
public sealed class QuorumAvailabilityLab : ShortDeadlinesLab
{
    protected override Dictionary<string, string> Settings => new(base.Settings) { ["synchronous.mode"] = "availability" };
}

/// <summary>The tests that share a cluster with short deadlines.</summary>
[CollectionDefinition]
public sealed class ShortDeadlinesCluster : ICollectionFixture<ShortDeadlinesLab>, IClassFixture<SoundCluster<ShortDeadlinesLab>>;
