using PgCluster.Engine.Rules;
using PgCluster.Engine.State;

namespace PgCluster.Tests.Unit.Leadership;

/// <summary>The last leader, pg01, had flushed timeline 2 up to 0/500. pg02 is on timeline 4.</summary>
public sealed class LineageTests
{
    private static readonly LastLeader Last = new("pg01", 2, "t") { Flushed = Lsn.Parse("0/500") };

    [Theory]
    [InlineData("1 0/100;2 0/500", false, true)]
    [InlineData("1 0/100;2 0/4FF", false, false)]
    [InlineData("1 0/100;2 0/4FF;3 0/800", false, false)]
    [InlineData("1 0/800", false, false)]
    [InlineData("1 0/100;2 0/4FF", true, true)]
    public void A_later_timeline_outranks_the_last_leader_only_if_it_contains_its_WAL(string history, bool isOutdated, bool outranks)
    {
        var promoted = new PostgresStatus
        {
            State = NodeState.Stopped, Role = NodeRole.Primary, Timeline = 4, Lsn = Lsn.Parse("0/900"),
            Ancestors = TimelineHistory.Parse(4, history.Replace(';', '\n')).Switches,
        };
        var standby = promoted with { State = NodeState.NotStreaming, Role = NodeRole.Standby };
        var quorum = new CommitQuorum(
            SynchronousPolicyRecord.Parse("pg01", 2, "ANY 1 (pg02)"), Last, [("pg01", promoted with { Timeline = 2 }), ("pg02", standby)])
        {
            RecordsAreOutdated = isOutdated,
        };

        Assert.Equal(outranks, !new NodeSituation("pg02", promoted) { LastLeader = Last, RecordsAreOutdated = isOutdated }.IsSuperseded);
        Assert.Equal(outranks, PrimaryStartRule.WithoutForks([new("pg02", promoted, "1", default)], Last, isOutdated).Any());
        Assert.Equal(outranks, quorum.Judge("pg02").IsComplete);
    }
}
