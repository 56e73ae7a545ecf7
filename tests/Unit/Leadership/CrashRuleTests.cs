using PgCluster.Engine.Cluster;
using PgCluster.Engine.Configuration;
using PgCluster.Engine.Leadership;

namespace PgCluster.Tests.Unit.Leadership;

public sealed class CrashRuleTests
{
    private static readonly SynchronousPolicyRecord Policy = SynchronousPolicyRecord.Parse("pg01", 1, "FIRST 1 (pg02, pg03)");

    [Theory]
    // By default, the leadership is released when a synchronous standby has every commit.
    [InlineData(CrashPolicy.Automatic, true, 2, true)]
    // The standby that does not stream may have the last commit, and could not vote.
    [InlineData(CrashPolicy.Automatic, true, 1, false)]
    [InlineData(CrashPolicy.Automatic, true, 0, false)]
    [InlineData(CrashPolicy.Automatic, false, 2, false)]
    [InlineData(CrashPolicy.Failover, true, 0, true)]
    [InlineData(CrashPolicy.Failover, false, 0, true)]
    [InlineData(CrashPolicy.Restart, true, 2, false)]
    internal void The_crash_policy_and_the_standbys_decide_between_failover_and_restart(
        CrashPolicy crash, bool synchronous, int standbys, bool expected)
    {
        var config = Config() with { Failover = new FailoverConfig { PrimaryCrash = crash } };
        var last = new PostgresStatus
        {
            State = NodeState.Running,
            Standbys =
            [
                .. Enumerable.Range(2, standbys).Select(i => new ReplicationPeer($"pg0{i}", "streaming", SyncState.Sync, null, null, null))
            ],
        };

        Assert.Equal(expected, CrashRule.ReleasesLeadership(config, config.Nodes[0], synchronous ? Policy : null, last, []));
    }

    [Fact]
    public void A_primary_whose_commits_may_not_have_waited_is_restarted_in_place()
    {
        var last = new PostgresStatus
        {
            State = NodeState.Running,
            Standbys =
                [.. Enumerable.Range(2, 2).Select(i => new ReplicationPeer($"pg0{i}", "streaming", SyncState.Quorum, null, null, null))],
            DurabilityGaps = [DurabilityGap.ServerCommit("local")],
        };

        Assert.False(CrashRule.ReleasesLeadership(Config(), Config().Nodes[0], Policy, last, []));
        Assert.True(CrashRule.ReleasesLeadership(Config(), Config().Nodes[0], Policy, last with { DurabilityGaps = [] }, []));
    }

    [Fact]
    public void An_agent_without_an_earlier_probe_decides_by_the_recorded_policy()
    {
        Assert.True(CrashRule.ReleasesLeadership(Config(), Config().Nodes[0], Policy, null, []));
        Assert.False(CrashRule.ReleasesLeadership(Config(), Config().Nodes[0], null, null, []));
    }

    [Theory]
    [InlineData(new[] { 0, 5, 10 }, true)]
    [InlineData(new[] { 0, 5 }, false)]
    [InlineData(new[] { 0, 5, 600 }, false)]
    public void Repeated_crashes_release_the_leadership(int[] secondsAgo, bool expected)
    {
        var config = Config() with { Failover = new FailoverConfig { PrimaryCrash = CrashPolicy.Restart } };
        var restarts = secondsAgo.Select(s => TimeSpan.FromSeconds(s)).ToArray();

        Assert.Equal(expected, CrashRule.ReleasesLeadership(config, config.Nodes[0], null, null, restarts));
        Assert.False(CrashRule.ReleasesLeadership(config with { Nodes = [Node("pg01")] }, config.Nodes[0], null, null, restarts));
    }

    [Fact]
    public void The_leadership_is_kept_when_no_other_node_may_be_promoted()
    {
        var failover = new FailoverConfig { PrimaryCrash = CrashPolicy.Failover };
        ClusterConfig[] alone =
        [
            Config() with { Failover = failover, Nodes = [Node("pg01")] },
            Config() with { Failover = failover, Nodes = [Node("pg01"), Node("pg02") with { NoFailover = true }] },
            Config() with { Failover = failover with { Mode = FailoverMode.Manual } },
        ];

        Assert.All(alone, config => Assert.False(CrashRule.AnotherMayBePromoted(config, config.Nodes[0])));
        Assert.All(alone, config => Assert.False(CrashRule.ReleasesLeadership(config, config.Nodes[0], Policy, null, [])));
        Assert.True(CrashRule.AnotherMayBePromoted(Config(), Config().Nodes[0]));
    }

    private static ClusterConfig Config() => new() { Name = "c", Nodes = [Node("pg01"), Node("pg02"), Node("pg03")] };

    private static NodeConfig Node(string name) =>
        new() { Name = name, Host = name, Agent = new HostPort(name, 8432), Http = new HostPort(name, 8433) };
}
