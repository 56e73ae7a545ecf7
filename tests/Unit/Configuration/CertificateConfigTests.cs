using PgCluster.Engine.Configuration;
using PgCluster.Hosts;
using PgCluster.Tests.Unit.Hosts;

namespace PgCluster.Tests.Unit.Configuration;

public sealed class CertificateConfigTests
{
    private const string Names = "names = ['shop.example.com']\ndomain = 'db.example.com'\n[virtual_address]\nip = '10.0.0.10'";

    [Theory]
    [InlineData("10.0.0.2", "pg2.db.example.com")]
    [InlineData("10.0.0.10", "shop.example.com")]
    [InlineData("10.0.0.99", "10.0.0.99")]
    public void Applications_use_the_DNS_name_of_an_address(string address, string name) =>
        Assert.Equal(name, CertificateConfig.NameFor(Read(Names), address));

    [Fact]
    public void A_host_needs_its_own_name_and_those_of_the_cluster() =>
        Assert.Equal(["pg1.db.example.com", "shop.example.com"], Read(Names).Certificate.NamesOf("pg1"));

    [Theory]
    [InlineData("names = ['operator']", "certificate.names")]
    [InlineData("names = ['10.0.0.10']", "certificate.names")]
    [InlineData("names = ['*.example.com']", "certificate.names")]
    [InlineData("domain = '.example.com'", "certificate.domain")]
    [InlineData("cert_file = 'shop.pem'", "certificate.key_file")]
    [InlineData("cert_file = 'shop.pem'\nkey_file = 'shop.key'", "certificate.ca_file")]
    public void A_mistake_is_refused_with_its_option(string lines, string option) =>
        Assert.Contains(option, Assert.Throws<PgClusterException>(() => Read(lines)).Message);

    [Fact]
    public void Servers_that_are_verified_without_their_names_need_channel_binding()
    {
        var config = Read("cert_file = 'shop.pem'\nkey_file = 'shop.key'\nca_file = 'ca.pem'");
        var weaker = config with { Postgres = config.Postgres with { Authentication = ConfigSchema.Defaults.Postgres.Authentication } };

        Assert.Empty(config.Certificate.Check(config));
        Assert.Single(weaker.Certificate.Check(weaker));
    }

    private static ClusterConfig Read(string lines) =>
        new ConfigDocument($"{Documents.Of(3).Text}\n[certificate]\n{lines}\n", HostTexts.ConfigFile).Config;
}
