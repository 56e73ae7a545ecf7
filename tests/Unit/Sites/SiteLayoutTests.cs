using PgCluster.Client;
using PgCluster.Engine.Cluster;
using PgCluster.Engine.Configuration;
using PgCluster.Engine.Features.Sites;
using PgCluster.Engine.Health;
using PgCluster.Hosts;
using static PgCluster.Tests.Unit.Sites.SiteSamples;

namespace PgCluster.Tests.Unit.Sites;

public sealed class SiteLayoutTests
{
    private static readonly ClusterConfig Five = ClusterOf("a1 a2 b3 b1 b2 w", "a1 a2 b1 b2 w");

    [Theory]
    [InlineData("b1", "a1", "")]
    [InlineData("b3", "a1", "b1 b2")]
    [InlineData("b3", "b2", "")]
    [InlineData("a2", "b2", "a1")]
    [InlineData("b3", null, "")]
    public void A_remote_node_streams_from_the_earlier_nodes_of_its_site(string node, string? leader, string upstreams) =>
        Assert.Equal(upstreams, string.Join(' ', Five.UpstreamsOf(Five.Node(node), leader)));

    [Theory]
    [InlineData("b1 b2 b3", "", "b")]
    [InlineData("a2 b1 b2", "", null)]
    [InlineData("b1 b2 b3", "b2", null)]
    public void The_link_is_cut_when_the_leader_reaches_nothing_at_the_remote_site(string silentAgents, string answeringServer, string? cut)
    {
        var votes = Five.Nodes.Select(node => (node.Name, Agent: !silentAgents.Split(' ').Contains(node.Name)))
            .Select(node => new HealthVote(node.Name, 0, 0, node.Agent, node.Agent, node.Agent || node.Name == answeringServer, 0, ""));

        Assert.Equal(cut, CutLink.FindSite(Five, new("a1", default, [.. votes])));
    }

    [Theory]
    [InlineData("a1 a2 a3 b1 b2", "a1 a2 a3", "", "a1 a2 a3")]
    [InlineData("a1 a2 a3 b1 a4", "a1 a2 a3", "a3", "a1 a2 a4")]
    [InlineData("a1 a2 a3 b1 w", "a1 a2 a3", "", "a1 b1 w")]
    [InlineData("a1 a2 a3 b1 b2 b3 w", "a2 a3 w", "", "a2 a3 b1 b2 w")]
    [InlineData("a1 a2 a3 b1 b2 b3 w", "a1 a2 b1 b2 w", "b1", "a1 a2 b2 b3 w")]
    [InlineData("a1 a2 a3 b1 w", "a1 b1 w", "b1", "a1 a2 w")]
    public void Etcd_is_spread_only_with_a_witness(string hosts, string before, string departing, string after) =>
        Assert.Equal(after, string.Join(' ', EtcdPlacement.After(ClusterOf(hosts, before), [departing], []).Keys.Order()));

    [Theory]
    [InlineData("a1 a2 a3 b1 b2 b3", "a1 a2 a3", "main", "a1 a2 a3")]
    [InlineData("a1 a2 a3 b1 b2 b3", "a1 a2 a3", "b", "a1 b1 b2, b1 b2 b3")]
    [InlineData("a1 a2 a3 b1 b2 b3", "a1 b1 b2", "b", "b1 b2 b3")]
    [InlineData("a1 a2 a3 b1 b2", "a1 a2 a3", "b", "a1 b1 b2")]
    [InlineData("a1 a2 a3 b1", "a1 a2 a3", "b", "a1 a2 a3")]
    [InlineData("a1 a2 a3 b1 b2 b3", "a1 a2 a3", null, "a1 a2 a3")]
    [InlineData("a1 a2 a3 b1 b2 b3 w", "a1 a2 b1 b2 w", "b", "a1 a2 b1 b2 w")]
    [InlineData("a1 a2 a3 b1 b2 b3", "a1 b1 b2", "b", "a1 b1 b2, b1 b2 b3", true)]
    public void Without_a_witness_etcd_follows_the_active_site_in_stages(
        string hosts, string before, string? site, string stages, bool wasInterrupted = false)
    {
        var config = ClusterOf(hosts, before);

        var lists = EtcdPlacement.Stages(EtcdPlacement.Current(config), EtcdPlacement.WithActiveSite(config, site), wasInterrupted);

        Assert.Equal(stages, string.Join(", ", lists.Select(members => string.Join(' ', members.Keys.Order()))));
    }

    [Theory]
    [InlineData("a1 a2 b1 b2", "a1 a2 b1", "main", "b1 b2")]
    [InlineData("a1 a2 b1 b2", "a1 b1 b2", "b", "a1 a2")]
    [InlineData("a1 a2 b1 b2", "a1 b1", null, "")]
    [InlineData("a1 a2 b1 w", "a1 b1 w", null, "")]
    [InlineData("a1 a2 a3", "a1 a2 a3", null, "")]
    public void The_nodes_outside_the_quorum_of_etcd_are_its_reserve(string hosts, string etcd, string? site, string reserve)
    {
        var config = ClusterOf(hosts, etcd);

        Assert.Equal((site, reserve), (config.StoreSite, string.Join(' ', config.ReserveNodes.Select(node => node.Name))));
    }

    [Fact]
    public void A_single_server_is_adopted_as_a_site_that_may_lack_standbys()
    {
        var blueprint = new ClusterBlueprint("shop", "shop", 15, ["10.0.0.0/24"], [new("old", "10.0.0.1", 5432, "/data", null)], true);
        var document = new ConfigDocument(blueprint.ToToml(), "/shop/cluster.toml");

        Assert.Equal((SiteConfig.Origin, SynchronousMode.Availability), (document.Config.Nodes[0].Site, document.Config.Synchronous.Mode));
        Assert.Throws<PgClusterException>(() => document.Set("nodes", "site", "'main'").Config);
    }

    [Theory]
    [InlineData("b2", "b2 w b1 a1 a2")]
    [InlineData(null, "w a1 a2 b1 b2")]
    public void A_client_of_etcd_tries_the_witness_before_the_other_hosts(string? host, string order) =>
        Assert.Equal(order, string.Join(' ', StoreOptions.From(Five, host).Endpoints.Select(url => url.Host)));

    [Fact]
    public void A_larger_site_behind_a_cut_link_cannot_outvote_the_active_one()
    {
        ObserverView[] observers =
        [
            .. Five.Nodes.Select(node => new ObserverView(
                new HealthReport(node.Name, default, [new("a1", 0, node.Site == "b" ? null : 0, true, true, true, 0, "")]), TimeSpan.Zero)),
        ];

        Assert.True(HealthConsensus.Judge(observers, Five).Of("a1").IsHealthy);
    }

    [Fact]
    public void Each_site_has_only_its_own_virtual_address()
    {
        var config = Five with { VirtualAddress = new() { Ip = "10.0.0.10" } };

        Assert.Equal(["10.0.0.10", ""], config.SiteNames.Select(site => config.AtSite(site).VirtualAddress.Ip));
        Assert.Equal("10.1.0.10", (config with { Sites = [new("b", "10.1.0.10")] }).AtSite("b").VirtualAddress.Ip);
    }

    [Fact]
    public void An_impossible_layout_is_refused()
    {
        Assert.Empty(SiteConfig.Check(ClusterOf("a1 b1 B2")));
        Refused(ClusterOf("a1 b1 c1"), "only two");
        Refused(Five with { Synchronous = new() }, "other than manual");
        Refused(ClusterOf("b1 c1") with { VirtualAddress = new() { Ip = "10.0.0.10" } }, "site main, which has no node");
        Refused(Five with { Nodes = [Five.Node("a1") with { ReplicateFrom = ["b1"] }, Five.Node("b1")] }, "replicate_from of a1");

        static void Refused(ClusterConfig config, string why) =>
            Assert.Contains(why, Assert.Single(SiteConfig.Check(config)).Message, StringComparison.Ordinal);
    }
}
