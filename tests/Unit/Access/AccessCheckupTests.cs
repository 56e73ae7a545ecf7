using PgCluster.Engine.Configuration;
using PgCluster.Engine.Operations;

namespace PgCluster.Tests.Unit.Access;

public sealed class AccessCheckupTests
{
    private static readonly ClusterConfig _config = new() { Name = "shop" };

    [Theory]
    [InlineData("http://127.0.0.1:2379", "agent", "", "")]
    [InlineData("http://[::1]:2379", "", "", "")]
    [InlineData("http://etcd1:2379", "agent", "", "StoreTls")]
    [InlineData("http://etcd1:2379", "", "", "StoreTls StoreLogin")]
    [InlineData("https://etcd1:2379", "", "", "StoreLogin")]
    [InlineData("https://etcd1:2379", "agent", "", "")]
    [InlineData("https://etcd1:2379", "", "/cert", "")]
    public void An_etcd_on_another_host_needs_TLS_and_a_login(string endpoint, string user, string certificate, string expected) =>
        Assert.Equal(
            expected, Warnings(_config with { Etcd = new EtcdConfig { Endpoints = [endpoint], User = user, CertFile = certificate } }));

    [Fact]
    public void Ports_without_authentication_are_reported()
    {
        var pooler = new PoolerConfig { Name = "app", Host = "app1", Keeper = new("app2", 1), SocketDirectory = "", PasswordFile = "/p" };
        var config = _config with
        {
            Nodes = [new NodeConfig { Name = "pg01", Host = "db1", Agent = new("db1", 1), Http = new("db1", 2), Pgcm = new("db1", 3) }],
            Poolers = [pooler]
        };

        Assert.Equal("PgcmClients PoolerLogin", Warnings(config));
        Assert.Equal("", Warnings(config with
        {
            Agent = new AgentConfig { PgcmClients = ["10.0.0.5"] },
            Poolers = [pooler with { CaFile = "/ca" }, pooler with { Host = "app2" }]
        }));
    }

    private static string Warnings(ClusterConfig config) => string.Join(' ', AccessCheckup.Run(config, []).Select(check => check.Name));
}
