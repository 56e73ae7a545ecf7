using PgCluster.Hosts;

namespace PgCluster.Tests.Unit.Hosts;

public sealed class ExternalStoreTests
{
    [Fact]
    public void A_removal_leaves_the_clusters_whose_prefix_is_inside_its_own()
    {
        string[] own = ["/cluster", "/leader", "/nodes/pg1"];
        string[] others = ["/billing/cluster", "/billing/nodes/pg1", "/service/demo/initialize", "/service/demo/members/db1"];

        Assert.Equal(own, ExternalStore.OwnKeys([.. own, .. others]));
    }
}
