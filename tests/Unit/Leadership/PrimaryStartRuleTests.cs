using PgCluster.Engine.Cluster;
using PgCluster.Engine.Leadership;

namespace PgCluster.Tests.Unit.Leadership;

/// <summary>pg01 is down on timeline 2. Its latest checkpoint is at 100, and its WAL ends at 500.</summary>
public sealed class PrimaryStartRuleTests
{
    private static readonly PostgresStatus Server =
        new() { State = NodeState.Crashed, Role = NodeRole.Primary, Timeline = 2, Lsn = new Lsn(100) };

    [Theory]
    [InlineData("pg01", 2, 500, true)]
    [InlineData("pg01", 2, 501, false)]
    [InlineData("pg01", 3, 200, false)]
    // A restore by hand ends on a new timeline.
    [InlineData("pg01", 1, 900, true)]
    [InlineData("pg02", 1, 900, true)]
    public void The_WAL_must_reach_the_recorded_flush_position(string leader, int timeline, ulong flushed, bool starts) =>
        Assert.Equal(starts, Objection(new LastLeader(leader, timeline, "t") { Flushed = new Lsn(flushed) }) is null);

    [Theory]
    [InlineData("pg01", 3, 500, true)]
    [InlineData("pg01", 3, 501, false)]
    [InlineData("pg02", 3, 501, true)]

    // A completed promotion may end its timeline before a record that the standby had only partly received.
    [InlineData("pg01", 2, 501, true)]
    public void A_chosen_node_that_was_not_promoted_must_still_have_the_WAL_with_which_it_was_chosen(
        string leader, int timeline, ulong chosenAt, bool starts) =>
        Assert.Equal(starts, Objection(new LastLeader(leader, timeline, "t", new Lsn(chosenAt))) is null);

    [Theory]
    [InlineData(2, 500, null, true)]
    [InlineData(2, 501, null, false)]
    [InlineData(3, 200, null, false)]
    [InlineData(1, 900, null, true)]
    // That node was the leader on a timeline with the same number, and was replaced.
    [InlineData(2, 900, 2, true)]
    public void No_other_node_may_be_ahead(int timeline, ulong lsn, int? replaced, bool starts)
    {
        var other = new NodeReport("pg02", Server with { Timeline = timeline, Lsn = new Lsn(lsn) }, "1", default);

        Assert.Equal(starts, Objection(new LastLeader("pg01", 2, "t") { ReplacedTimeline = replaced }, other) is null);
        Assert.Null(Objection(null, other with { Postgres = other.Postgres with { SystemIdentifier = "of another cluster" } }));
    }

    [Theory]
    [InlineData("pg02", 2, true)]
    [InlineData("pg02", 3, false)]

    // The node's own report is from its earlier agent, and a manually promoted node has a timeline of its own.
    [InlineData("pg01", 2, true)]
    [InlineData("pg02", 4, true)]
    public void A_promotion_is_not_completed_if_another_node_has_its_timeline(string name, int timeline, bool completes)
    {
        var chosen = new LastLeader("pg01", 3, "t", new Lsn(100));
        var report = new NodeReport(name, Server with { Timeline = timeline, Lsn = new Lsn(900) }, "1", default);
        var foreign = report with { Postgres = report.Postgres with { SystemIdentifier = "of another cluster" } };

        Assert.Equal(completes, PrimaryStartRule.EarlierPromotion(Server, chosen, [report]) is null);
        Assert.Null(PrimaryStartRule.EarlierPromotion(Server, chosen, [foreign]));
    }

    [Theory]
    [InlineData("ANY 1 (pg02, pg03)", "", true)]
    [InlineData("ANY 1 (pg02, pg03)", "pg03", false)]
    [InlineData("ANY 1 (pg02, pg03, pg04)", "pg03", true)]
    [InlineData("ANY 2 (pg02, pg03, pg04)", "pg03", false)]
    [InlineData("ANY 1 (pg03, barman)", "pg03", false)]
    [InlineData("", "", false)]
    public void An_unfinished_promotion_waits_for_standbys_that_may_have_confirmed_a_commit(string list, string responding, bool waits)
    {
        var policy = SynchronousPolicyRecord.Parse("pg01", 3, list).Before(SynchronousPolicyRecord.Parse("pg02", 2, "ANY 1 (pg01)"));
        var standby = new NodeReport(responding, Server with { Role = NodeRole.Standby, State = NodeState.Running }, "1", default);

        Assert.Equal(waits, PrimaryStartRule.SilentFollowers(policy, ["pg02", "pg03", "pg04"], [standby]) is not null);
    }

    [Fact]
    public void A_new_term_of_the_same_server_keeps_the_recorded_positions()
    {
        var before = new LastLeader("pg01", 2, "t", new Lsn(600), Left: "it crashed") { Flushed = new Lsn(500), ReplacedTimeline = 1 };

        Assert.Equal(before with { Left = null }, LastLeader.Resumed("pg01", 2, new Lsn(100), before));
        // A later timeline is other data, for example after a manual restore. The flush position does not apply to it.
        var restored = LastLeader.Resumed("pg01", 3, new Lsn(100), before);
        Assert.Null(restored.Flushed);
        Assert.Equal(2, restored.ReplacedTimeline);
    }

    private static string? Objection(LastLeader? last, params NodeReport[] others) =>
        PrimaryStartRule.Objection("pg01", Server, last, others, lsn => lsn.Value <= 500);
}
