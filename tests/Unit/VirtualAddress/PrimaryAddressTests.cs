using NSubstitute;
using PgCluster.Client;
using PgCluster.Engine.Cluster;
using PgCluster.Engine.Configuration;
using PgCluster.Engine.Features.Clients;
using PgCluster.Engine.Features.VirtualAddress;
using PgCluster.Engine.Operations;
using PgCluster.Engine.Poolers;
using PgCluster.Engine.Store;
using PgCluster.Tests.Unit.Hosts;
using PgCluster.Tests.Unit.Sites;
using PgCluster.Tests.Unit.Support;

namespace PgCluster.Tests.Unit.VirtualAddress;

/// <summary>The configuration, the connection strings and the checks of an address that follows the primary.</summary>
public sealed class PrimaryAddressTests
{
    private const string Main = "10.0.0.10";
    private const string Remote = "10.1.0.10";

    private static readonly VirtualAddressConfig Address = new() { Ip = Main, Follows = AddressTarget.Primary };
    private static readonly ClusterConfig Pooled = Documents.Of(3).Config with { VirtualAddress = Address };

    private static readonly ClusterConfig TwoSites = SiteSamples.ClusterOf("a1 a2 b1") with
    {
        VirtualAddress = Address,
        Sites = [new("b", Remote)],
        Poolers = [],
    };

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public void The_configuration_needs_one_port_of_the_servers_and_no_pooler()
    {
        var otherPort = Pooled with { Nodes = [Pooled.Nodes[0] with { Port = 5433 }, .. Pooled.Nodes.Skip(1)] };

        Assert.Empty(VirtualAddressConfig.Check(Pooled));
        Assert.Empty(VirtualAddressConfig.Check(Pooled with { Poolers = [] }));
        Assert.Contains("the same nodes.port", Assert.Single(VirtualAddressConfig.Check(otherPort)).Message, StringComparison.Ordinal);
        Assert.Single(VirtualAddressConfig.Check(Pooled with { VirtualAddress = Address with { Ip = "" } }));
    }

    [Fact]
    public void The_clients_of_the_server_and_of_its_pooler_are_reset()
    {
        Assert.Equal([5432, 6432], VirtualAddressConfig.ClientPortsOf(Pooled));
        Assert.Equal([6432], VirtualAddressConfig.ClientPortsOf(Pooled with { VirtualAddress = new() { Ip = Main } }));
    }

    [Fact]
    public void Every_node_gets_a_certificate_for_the_address_of_its_site()
    {
        var holders = new CertificateFolder(TwoSites, "unused", TimeProvider.System).Holders([]);

        Assert.Equal([Main, Main, Remote], holders.Select(holder => holder.Hosts.Intersect([Main, Remote]).Single()));
    }

    [Theory]
    [InlineData(false, null, "//10.0.0.10:5432,10.1.0.10:5432/")]
    [InlineData(false, "b", "//10.1.0.10:5432,10.0.0.10:5432/")]
    [InlineData(true, null, "//a1:5432,a2:5432,b1:5432/")]
    public void A_direct_string_has_the_addresses_for_writes_and_the_servers_for_reads(bool isForReads, string? site, string hosts)
    {
        var login = new ClientLogin("shop", null, null) { Target = isForReads ? DirectTarget.PreferStandby : DirectTarget.Primary };

        var advice = DirectAdvice.For(ClientDriver.Jdbc, TwoSites, login, site);

        Assert.Contains(hosts, advice.ConnectionString, StringComparison.Ordinal);
        Assert.Equal(isForReads, advice.Warnings.Count > 0);
    }

    [Fact]
    public void A_pooled_string_lists_the_poolers()
    {
        var advice = ConnectionAdvice.For(ClientDriver.Jdbc, Pooled, [], new("shop", null, null));

        Assert.Contains("//10.0.0.1:6432,10.0.0.2:6432,10.0.0.3:6432/", advice.ConnectionString, StringComparison.Ordinal);
        Assert.Contains(advice.Warnings, warning => warning.Contains("Use -Direct", StringComparison.Ordinal));
    }

    [Fact]
    public void The_status_of_an_address_that_follows_a_pooler_has_no_new_property() => Assert.DoesNotMatch(
        "follows|timeline", new AddressMessage(new("a1") { Holds = true }, null, false, null).ToJson());

    [Theory]
    [InlineData("", "Passed Passed", "the primary a1 has")]
    [InlineData("no holder", "Failed Passed", "a1 does not have")]
    [InlineData("on a standby", "Failed Passed", "is on a2, but a1 is the primary")]
    [InlineData("at the remote site", "Passed Failed", "is on b1")]
    [InlineData("no primary", "Failed Failed", "no single primary")]
    [InlineData("follows a pooler", "Failed Passed", "another value of virtual_address.follows")]
    [InlineData("a fault", "Failed Passed", "a2 cannot serve")]
    [InlineData("read-only", "Failed Passed", "on a2, read-only")]
    [InlineData("no login", "Warning Passed", "a2 could not try")]
    public async Task Only_the_primary_has_the_address_and_every_node_could_take_it(string fact, string expected, string evidence)
    {
        var agent = new SampleAgent(TwoSites, "a1");
        foreach (var node in TwoSites.Nodes)
        {
            agent.Peers.Address(node.Name).TryAsClientAsync(Token).ReturnsForAnyArgs(_ => (node.Name, fact) switch
            {
                ("a2", "read-only") => fact,
                ("a2", "no login") => throw new PgClusterException(Reason.InvalidConfiguration, fact),
                _ => null,
            });
        }

        var view = ViewWith(status => (status.Node, fact) switch
        {
            ("a1", "no holder") => status with { Holds = false },
            ("a2", "on a standby") or ("b1", "at the remote site") => status with { Holds = true },
            ("a2", "follows a pooler") => status with { FollowsPrimary = null },
            ("a2", "a fault") => status with { Fault = "no listener" },
            _ => status,
        });
        if (fact == "no primary")
        {
            view = view.Without("a1");
        }

        var checks = (await AddressCheckup.RunAsync(Scopes.Of(agent.Store, agent.Peers, TwoSites), view, Token)).ToList();

        Assert.Equal(expected, string.Join(' ', checks.Select(check => check.Status)));
        Assert.Contains(checks, check => check.Evidence.Contains(evidence, StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("a2", true, true)]
    [InlineData("a1 a2", true, false)]
    [InlineData("a2", null, false)]
    [InlineData("", true, false)]
    public void A_planned_failover_avoids_a_standby_that_could_not_serve_the_address(string faulty, bool? followsPrimary, bool objects)
    {
        var view = ViewWith(status => status with
        {
            FollowsPrimary = followsPrimary,
            Fault = faulty.Contains(status.Node, StringComparison.Ordinal) ? "no listener" : null,
        });

        Assert.Equal(objects, new VirtualAddressFeature().ObjectToPromotion(view.Nodes[1], view.Primary) is not null);
    }

    [Fact]
    public async Task An_agent_reports_a_read_only_server_and_throws_without_a_login()
    {
        var parts = new SampleAgent(TwoSites, "a2").Parts;
        var host = new FakeAddressHost();
        var keeper = new PrimaryAddressKeeper(parts.Node, parts.Etcd, parts.Local, parts.Site, parts.Lease, parts.Others.Peers, host);
        Assert.Null(await keeper.TryAsClientAsync(Token));

        host.Login = new(ProbeOutcome.Failed, "read-only");
        Assert.EndsWith("read-only", await keeper.TryAsClientAsync(Token), StringComparison.Ordinal);

        host.Login = ProbeRule.WithoutPassword;
        await Assert.ThrowsAsync<PgClusterException>(() => keeper.TryAsClientAsync(Token));
    }

    [Fact]
    public async Task The_client_probe_commits_through_the_address_without_any_pooler()
    {
        var client = Substitute.For<IProbeClient>();
        client.HasPassword.Returns(true);
        client.CommitAsync(new(Remote, 5432, "postgres"), Token).Returns(new ProbeResult(ProbeOutcome.Committed));

        var routes = await new CallerProbe(TwoSites, client, _ => false).TryPrimaryAddressAsync("b1", commits: true, Token);

        var check = Assert.Single(ClientCheckup.OfProbes(TwoSites, [], routes));
        Assert.Equal(CheckStatus.Passed, check.Status);
        Assert.Contains(Remote, check.Evidence, StringComparison.Ordinal);
    }

    private static ClusterView ViewWith(Func<AddressStatus, AddressStatus> change) => SiteViews.Of("a1 a2 b1").Change("a1 a2 b1", node =>
    {
        var status = new AddressStatus(node.Name)
        {
            Address = node.Name == "b1" ? Remote : Main,
            Holds = node.Name == "a1",
            FollowsPrimary = true,
        };
        return node with { Report = node.Report! with { VirtualAddress = change(status) } };
    });
}
