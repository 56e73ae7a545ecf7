using PgCluster.Engine.Cluster;
using PgCluster.Engine.Node;

namespace PgCluster.Tests.Unit.Node;

public sealed class DeposedRuleTests
{
    private static readonly PostgresStatus Stopped = new()
    {
        State = NodeState.Stopped, Role = NodeRole.Primary, Data = DataDirectoryState.Cluster, Timeline = 2,
    };

    [Theory]
    [InlineData("pg01", NodeState.Stopped, true, true)] // an operator stopped it, and the lease is about to be released
    [InlineData("pg01", NodeState.Stopped, false, false)] // no automatic failover: it may be restarted by hand
    [InlineData("pg01", NodeState.Crashed, true, false)] // it may be restarted in place
    [InlineData(null, NodeState.Crashed, true, true)]
    [InlineData(null, NodeState.Stopped, false, false)]
    [InlineData("pg02", NodeState.Stopped, false, true)]
    public void A_stopped_primary_is_deposed_once_another_node_may_become_the_leader(
        string? leader, NodeState state, bool automatic, bool expected)
    {
        var situation = Situation(Stopped with { State = state }, leader);
        Assert.Equal(expected, NodeRule.IsDeposed(situation, NodeRule.Decide(situation), automatic));
    }

    [Fact]
    public void A_server_of_a_cluster_that_is_not_initialized_is_not_touched() =>
        Assert.False(NodeRule.IsDeposed(new NodeSituation("pg01", Stopped), NodeAction.Wait, true));

    [Theory]
    [InlineData(null)]
    [InlineData("pg01")]
    [InlineData("pg02")]
    public void A_deposed_primary_that_runs_is_stopped(string? leader) => Assert.Equal(
        NodeAction.StopDeposed,
        NodeRule.Decide(Situation(Stopped with { State = NodeState.Starting, Deposed = true, PostmasterPid = 7 }, leader)));

    [Theory]
    [InlineData("pg02", false, true)]
    [InlineData("pg02", true, false)]
    [InlineData("pg01", false, false)]
    public void A_server_without_its_files_is_stopped_while_another_node_leads(string leader, bool inMaintenance, bool isStopped)
    {
        var server = new PostgresStatus { State = NodeState.Unknown, Data = DataDirectoryState.Other, PostmasterPid = 7 };
        Assert.Equal(isStopped, NodeRule.Decide(Situation(server, leader) with { Suspended = inMaintenance }) == NodeAction.StopDamaged);
    }

    private static NodeSituation Situation(PostgresStatus server, string? leader) => new("pg01", server)
    {
        Leader = leader is null ? null : new LeaderRecord(leader, 2, "term"),
        LastLeader = LastLeader.Resumed(leader ?? "pg01", 2, null, null),
        HoldsLease = leader == "pg01",
    };
}
