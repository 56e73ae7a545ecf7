using System.Text;
using PgCluster.Adapters.Toml;
using PgCluster.Engine.Configuration;
using PgCluster.Engine.Rules;

namespace PgCluster.Tests.Unit.Hosts;

public sealed class ClusterBlueprintTests
{
    [Theory]
    [InlineData(3, 3)]
    [InlineData(4, 3)]
    [InlineData(6, 5)]
    public void Etcd_has_an_odd_number_of_members_and_every_node_a_pooler(int nodes, int members)
    {
        var config = Load(nodes, n => $"10.0.0.{n}");
        var hosts = config.Nodes.Select(node => new HostRoles(config, node)).ToList();

        Assert.Equal(members, hosts.Count(host => host.RunsEtcd));
        Assert.All(hosts, host => Assert.Equal(host.Node.Name, host.Pooler?.Name));
    }

    [Fact]
    public void An_etcd_with_a_member_on_another_host_is_left_alone()
    {
        var config = Load(3, n => $"10.0.0.{n}");
        config = config with { Etcd = config.Etcd with { Endpoints = ["https://10.0.0.1:2379", "https://10.0.0.9:2379"] } };

        Assert.DoesNotContain("etcd.service", new HostRoles(config, config.Nodes[0]).Units);
    }

    [Fact]
    public void IPv6_addresses_get_their_brackets()
    {
        var config = Load(3, n => $"fd00::{n}");

        Assert.Contains(
            "ETCD_LISTEN_PEER_URLS=https://[fd00::2]:2380\n", HostTexts.EtcdSettings(new(config, config.Nodes[1])),
            StringComparison.Ordinal);
    }

    [Fact]
    public void A_new_server_has_TLS_from_its_first_start_and_requires_it_of_applications()
    {
        var config = Load(3, n => $"10.0.0.{n}");
        var order = NewServerOrder.For(config, config.Nodes[0], "id", "C.UTF-8", "UTF8");

        Assert.Contains("ssl = on", order.Settings);
        Assert.Equal(["hostssl all all 10.1.0.0/16 scram-sha-256", "hostssl all all 10.2.0.5/32 scram-sha-256"], order.Access.TakeLast(2));
    }

    private static ClusterConfig Load(int nodes, Func<int, string> address)
    {
        PlannedNode[] planned =
            [.. Enumerable.Range(1, nodes).Select(n => new PlannedNode($"pg0{n}", address(n), 5432, "/var/lib/postgresql/shop", null))];
        var toml = new ClusterBlueprint("shop", "shop", 15, ["10.1.0.0/16", "10.2.0.5"], planned, IsAdopted: false).ToToml();
        return ConfigBinder.Bind(new() { File = TomlReader.ParseUtf8(Encoding.UTF8.GetBytes(toml), "/etc/pgcluster/cluster.toml") }).Config;
    }
}
