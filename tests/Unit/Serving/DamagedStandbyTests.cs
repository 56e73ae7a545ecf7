using PgCluster.Engine.Access;
using PgCluster.Engine.Operations;
using PgCluster.Tests.Unit.Support;

namespace PgCluster.Tests.Unit.Serving;

public sealed class DamagedStandbyTests
{
    [Fact]
    public void A_standby_with_a_damaged_page_ranks_lower_and_gets_a_warning()
    {
        var view = SampleView.Sound();
        var serving = SampleView.Serving with { ChecksumFailures = new Dictionary<string, long> { ["shop"] = 2 } };
        view = view with { Nodes = [view.Nodes[0], view.Nodes[1] with { Serving = serving }, view.Nodes[2]] };

        Assert.Equal([0, 1, 0], view.Nodes.Select(node => ServingChecks.CountFaults(view, node)));
        Assert.Equal(1, ServingRule.CountFaults(serving));
        Assert.Equal(view.Nodes[1].Name, Assert.Single(DamagedPagesCheck.Run(view)).Node);
    }
}
