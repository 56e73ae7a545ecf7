using PgCluster.Engine.Cluster;
using PgCluster.Engine.Features.Sites;
using PgCluster.Engine.Managers.Native;
using PgCluster.Engine.Operations;

namespace PgCluster.Tests.Unit.Sites;

public sealed class SiteCheckTests
{
    private static readonly AddNodeRequest Addition = new() { Name = "new", Host = "", DataDirectory = "", Agent = "", Http = "" };

    [Fact]
    public void A_second_site_is_refused_while_an_agent_may_not_know_sites()
    {
        var view = ViewOf(Node("a1"), Node("a2") with { Report = Node("a2").Report! with { Site = null } }, Silent("a3"));

        Assert.Equal(
            ["the agent of a2 is too old for a second site", "the agent of a3 does not respond, and may be too old for a second site"],
            SiteMemberChecks.Add(view, Addition with { Site = "b" }).Select(check => check.Evidence));
        Assert.Empty(SiteMemberChecks.Add(view, Addition));
    }

    [Fact]
    public void A_new_node_must_name_one_of_two_sites() =>
        Assert.Equal("add -Site main or -Site b", Assert.Single(SiteMemberChecks.Add(ViewOf(Node("a1"), Node("b1")), Addition)).Remedy);

    [Theory]
    [InlineData("a1", " B ", null)]
    [InlineData("b1", "c", null)]
    [InlineData("a1", "B site", "use only letters, digits, '.', '-' and '_'")]
    [InlineData("a1", "bb", "use -Site main or -Site b")]
    public void A_mistyped_site_is_refused_as_an_argument(string node, string site, string? remedy) =>
        Assert.Equal(remedy, SiteMemberChecks.Name(SiteSamples.ClusterOf("a1 a2 b1", "a1"), node, site).SingleOrDefault()?.Remedy);

    [Theory]
    [InlineData("a2", null, null)]
    [InlineData("b1", "b", null)]
    [InlineData("b1", null, "use -Site b, or choose another -Target")]
    [InlineData("a2", "b", "use -Site main, or choose another -Target")]
    public void A_target_at_another_site_needs_that_site(string target, string? site, string? remedy) => Assert.Equal(
        remedy, SiteMoveChecks.CheckTarget(ViewOf(Node("a1"), Node("a2"), Node("b1")), new() { Target = target, Site = site })?.Remedy);

    [Theory]
    [InlineData(SynchronousMode.Protection, CheckStatus.Failed)]
    [InlineData(SynchronousMode.Availability, CheckStatus.Warning)]
    [InlineData(SynchronousMode.Performance, CheckStatus.Passed)]
    public void A_move_counts_only_the_running_standbys_of_its_site(SynchronousMode mode, CheckStatus status)
    {
        var view = ViewOf(Node("a1"), Node("a2"), Node("b1"), Silent("b2")) with { SynchronousMode = mode };

        Assert.Equal(status, Assert.Single(SiteMoveChecks.Run(view, new() { Site = "b" }, "b1", forced: false)).Status);
    }

    [Fact]
    public void A_lost_site_explains_only_its_own_nodes()
    {
        var silence = new PreflightCheck("AgentAnswers", CheckStatus.Failed, "");

        var checks = RootCauses.Arrange(
            [silence with { Node = "a1" }, silence with { Node = "b2" }, SiteCheckup.CheckLink(ViewOf(Silent("a1"), Node("b1")))!]);

        Assert.Equal([(null, null), ("a1", "Site"), ("b2", null)], checks.Select(check => (check.Node, check.CausedBy)));
    }

    [Fact]
    public void A_site_that_waits_for_the_other_explains_its_own_stopped_servers()
    {
        var waiting = Node("a1") with { Report = Node("a1").Report! with { Site = new("main", false, null) { AwaitedSite = "b" } } };

        var checks = RootCauses.Arrange(
            [new("ServerRuns", CheckStatus.Failed, "") { Node = "a1" }, SiteCheckup.CheckLink(ViewOf(waiting, Silent("b1")))!]);

        Assert.Equal([null, "Site"], checks.Select(check => check.CausedBy));
    }

    [Fact]
    public void A_move_to_a_silent_site_names_the_link() => Assert.StartsWith(
        "check the link", FailoverChecks.Agents(ViewOf(Node("a1"), Silent("b1")), new() { Site = "b" }, null).First().Remedy,
        StringComparison.Ordinal);

    [Fact]
    public void A_configuration_that_names_a_replaced_etcd_can_run_no_operation()
    {
        var moved = Node("b1") with { Report = Node("b1").Report! with { Site = new("b", false, null) { Store = new(2, ["b1"]) } } };
        var view = ViewOf(Node("a1"), moved);

        Assert.Equal(StoreChecks.Epoch, Assert.Single(view.Obstacles(OperationKinds.Restart)).Name);
        Assert.Empty((view with { StoreEpoch = 2 }).Obstacles(OperationKinds.Restart));
        Assert.Equal("a1", Assert.Single(StoreChecks.FindOlderStores(view with { StoreEpoch = 2 })).Node);
    }

    [Theory]
    [InlineData("https://b1:2379", true)]
    [InlineData("https://a1:2379/", false)]
    public void A_silent_etcd_is_outdated_only_if_the_primary_uses_none_of_its_members(string used, bool isOutdated)
    {
        var node = Node("b1");
        var primary = new NodeObservation(node.Node with { Role = NodeRole.Primary }, node.Postgres! with { Role = NodeRole.Primary })
        {
            Report = node.Report! with { Site = new("b", false, null) { Store = new(1, [used]) } },
        };
        var view = ViewOf(primary) with { Store = new(false, 0, [new("https://a1:2379", false, false, "", "")]) };

        Assert.Equal(isOutdated, StoreChecks.FindNewerStore(view) is not null);
    }

    [Fact]
    public void An_etcd_without_a_quorum_is_a_lost_site_only_if_no_agent_responds_there()
    {
        var view = ViewOf(Silent("a1"), Silent("a2"), Node("b1")) with { Store = new(false, 0, []), StoreSite = "main" };

        Assert.Equal(["a1", "a2"], StoreChecks.FindLostSite(view)!.Objects);
        Assert.Null(StoreChecks.FindLostSite(view with { Nodes = [Silent("a1"), Node("a2"), Node("b1")] }));
    }

    private static ClusterView ViewOf(params NodeObservation[] nodes) =>
        new() { Cluster = "shop", Manager = NativeManager.Instance, Store = new(true, 0, []), Nodes = nodes, Poolers = [] };

    private static NodeObservation Silent(string name) => new(Node(name).Node with { State = NodeState.Unreachable }, null);

    private static NodeObservation Node(string name)
    {
        var (site, server) = (name[0] == 'a' ? "main" : "b", new PostgresStatus { State = NodeState.Running });
        var node = new ClusterNode { Cluster = "shop", Name = name, Host = name, Port = 5432, Site = site, IsRemote = site == "b" };
        return new(node with { State = server.State }, server)
        {
            Report = new(name, server, "", default) { Site = new(site, node.IsRemote, null) },
        };
    }
}
