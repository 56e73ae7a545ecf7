using PgCluster.Adapters.Pacemaker;

namespace PgCluster.Tests.Unit.Pacemaker;

public sealed class TransitionSummaryTests
{
    [Fact]
    public void Only_the_actions_of_the_transition_summary_are_read()
    {
        const string Output = """
            Current cluster status:
              * Node List:
                * Online: [ pg01 pg02 pg03 ]

            Transition Summary:
              * Promote    Postgresql:1     ( Unpromoted -> Promoted pg02 )
              * Demote     Postgresql:0     (   Promoted -> Unpromoted pg01 )

            Executing Cluster Transition:
              * Pseudo action:   msPostgresql_pre_notify_demote_0
            """;

        Assert.Equal(
            ["Promote Postgresql:1 ( Unpromoted -> Promoted pg02 )", "Demote Postgresql:0 ( Promoted -> Unpromoted pg01 )"],
            TransitionSummary.Read(Output));
    }

    [Theory]
    [InlineData("")]
    [InlineData("Transition Summary:\n")]
    [InlineData("Transition Summary:\n\nUsing the original execution date")]
    public void An_empty_summary_has_no_actions(string output) => Assert.Empty(TransitionSummary.Read(output));
}
