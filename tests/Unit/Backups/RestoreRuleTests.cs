using PgCluster.Engine.Cluster;
using PgCluster.Engine.Features.Backups;
using PgCluster.Engine.Node;

namespace PgCluster.Tests.Unit.Backups;

/// <summary>pg01 has restored system 7 on timeline 5. The cluster was on timeline 3.</summary>
public sealed class RestoreRuleTests
{
    private static readonly RestoreRecord _restore = new("id", "pg01", 5, "7", "7");

    [Theory]
    // A server with the old data stops, whatever its role.
    [InlineData("pg01", NodeRole.Primary, 3, true, NodeAction.StopReplaced)]
    [InlineData("pg02", NodeRole.Standby, 3, true, NodeAction.StopReplaced)]
    // Only the restoring node continues before the restored server is the leader.
    [InlineData("pg01", NodeRole.Primary, 3, false, NodeAction.ChangeFiles)]
    [InlineData("pg01", NodeRole.Primary, 5, false, NodeAction.LeadAgain)]
    [InlineData("pg02", NodeRole.Standby, 3, false, NodeAction.None)]
    internal void Replaced_servers_stop_and_only_the_restoring_node_proceeds_until_it_is_the_leader(
        string node, NodeRole role, int timeline, bool runs, NodeAction expected) =>
        Assert.Equal(expected, Decide(Situation(node, role, timeline, runs)));

    [Fact]
    public void A_swap_of_directories_that_was_cut_short_is_repeated() => Assert.Equal(
        NodeAction.ChangeFiles,
        Decide(Situation("pg01", NodeRole.Unknown, 0, false) with { Server = new() { State = NodeState.Stopped } }));

    [Theory]
    [InlineData(true, NodeAction.Rejoin)]
    [InlineData(false, NodeAction.None)]
    internal void A_node_with_the_old_data_is_reinitialized_from_a_leader_and_never_elected(bool hasLeader, NodeAction expected)
    {
        var situation = Situation("pg02", NodeRole.Standby, 3, false) with
        {
            LastLeader = new("pg01", 5, "term"),
            Leader = hasLeader ? new("pg01", 5, "term") : null,
            LeaderIsPrimary = hasLeader,
        };

        Assert.Equal(expected, Decide(situation));
    }

    [Theory]
    [InlineData("8", 9, true)]
    [InlineData("7", 4, true)]
    [InlineData("7", 5, false)]
    [InlineData("9", 1, false)]
    public void A_restore_into_a_new_cluster_replaces_only_that_cluster(string system, int timeline, bool isReplaced) => Assert.Equal(
        isReplaced,
        (_restore with { ReplacedIdentifier = "8" })
            .Replaces(new() { State = NodeState.Stopped, SystemIdentifier = system, Timeline = timeline }));

    private static NodeAction Decide(NodeSituation s) => NodeRule.Decide(s with { Step = RestoreRule.Decide(s) });

    private static NodeSituation Situation(string node, NodeRole role, int timeline, bool runs)
    {
        var server = new PostgresStatus
        {
            State = runs ? NodeState.Running : NodeState.Stopped,
            PostmasterPid = runs ? 100 : 0,
            Role = role,
            Timeline = timeline,
            SystemIdentifier = "7",
        };
        return new(node, server) { Replacements = [_restore], LastLeader = new("pg01", 3, "term") };
    }
}
