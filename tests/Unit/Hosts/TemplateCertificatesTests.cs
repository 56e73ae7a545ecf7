using PgCluster.Engine.Configuration;
using PgCluster.Engine.Poolers;
using PgCluster.Hosts;

namespace PgCluster.Tests.Unit.Hosts;

public sealed class TemplateCertificatesTests
{
    private const string Edit = "default_pool_size = 77\n";

    private static readonly ClusterConfig Own = Documents.Of(3).Config;

    private static readonly ClusterConfig External = Own with
    {
        Certificate = new() { CertFile = "/company/shop.pem", KeyFile = "/company/shop.key", CaFile = "/company/ca.pem" },
    };

    [Fact]
    public void An_edited_template_follows_the_certificate_in_both_directions()
    {
        Assert.Equal(TemplateOf(External) + Edit, new TemplateCertificates(Own, External).Adapt(TemplateOf(Own) + Edit));
        Assert.Equal(TemplateOf(Own) + Edit, new TemplateCertificates(External, Own).Adapt(TemplateOf(External) + Edit));
        Assert.Null(new TemplateCertificates(Own, External).Check(TemplateOf(Own) + Edit, Own.Poolers[0]));
    }

    [Fact]
    public void The_poolers_verify_the_address_of_a_server_until_an_operator_waives_that()
    {
        var waived = External with { Certificate = External.Certificate with { VerifyAddress = false } };
        var edited = TemplateOf(External) + Edit;

        Assert.Contains("server_tls_sslmode = verify-full", edited);
        Assert.Contains("server_tls_sslmode = verify-ca", new TemplateCertificates(External, waived).Adapt(edited));
    }

    [Fact]
    public void A_template_with_its_own_verification_stops_only_a_change_of_the_certificate()
    {
        var template = TemplateOf(Own).Replace("server_tls_ca_file = ", "server_tls_ca_file = /other", StringComparison.Ordinal);

        Assert.Equal(CheckStatus.Failed, new TemplateCertificates(Own, External).Check(template, Own.Poolers[0])?.Status);
        Assert.Null(new TemplateCertificates(Own, Own).Check(template, Own.Poolers[0]));
    }

    private static string TemplateOf(ClusterConfig config) =>
        ProductionTemplate.Text(config, config.Poolers[0], "1.24.1", followsServer: true, hasReader: true);
}
