using PgCluster.Engine.Operations;
using PgCluster.Tests.Unit.Support;

namespace PgCluster.Tests.Unit.Serving;

public sealed class UntriedNodeTests
{
    [Theory]
    [InlineData(0, 0, "pg03")]
    [InlineData(1, 1, "pg03")]
    [InlineData(0, 1, "pg02")]
    public void A_failover_prefers_a_tried_node_unless_it_has_more_faults_than_the_primary(int ofPrimary, int ofTried, string target)
    {
        var sound = SampleView.Sound().Nodes;
        NodeObservation[] nodes =
            [sound[0] with { ServingFaults = ofPrimary }, sound[1] with { Serving = null }, sound[2] with { ServingFaults = ofTried }];

        Assert.Equal(target, CandidateRule.Judge(nodes, nodes[0], forced: false, long.MaxValue)[0].Node);
    }
}
