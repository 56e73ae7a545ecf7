using PgCluster.Adapters.Postgres;
using PgCluster.Engine.Cluster;
using PgCluster.Engine.Configuration;

namespace PgCluster.Tests.Unit.Postgres;

public sealed class PrimaryConnectionInfoTests
{
    private static readonly LocalPostgresOptions Options =
        new() { NodeName = "pg-02", DataDirectory = "/nowhere", ReplicationUser = "replicator" };

    [Theory]
    [InlineData(null, "application_name=pg-02 host=10.0.0.1 port=5433 user=replicator")]
    [InlineData("", "application_name=pg-02 host=10.0.0.1 port=5433 user=replicator")]
    [InlineData(
        "user=x hostaddr=1.2.3.4 sslmode=verify-full",
        "user=replicator sslmode=verify-full application_name=pg-02 host=10.0.0.1 port=5433")]
    [InlineData(
        "port='5433' host='10.0.0.1' user=replicator application_name='pg-02'",
        "port='5433' host='10.0.0.1' user=replicator application_name='pg-02'")]
    [InlineData("user=old password=old", "user=replicator application_name=pg-02 host=10.0.0.1 port=5433")]
    [InlineData("user=replicator password=own", "user=replicator password=own application_name=pg-02 host=10.0.0.1 port=5433")]
    [InlineData("password=own", "password=own application_name=pg-02 host=10.0.0.1 port=5433 user=replicator")]
    [InlineData("postgresql://other", "application_name=pg-02 host=10.0.0.1 port=5433 user=replicator")]
    public void The_connection_string_points_to_the_upstream_and_keeps_other_keywords(string? existing, string expected) =>
        Assert.Equal(expected, Build(Options, existing));

    [Fact]
    public void Names_the_password_file_and_falls_back_to_the_superuser()
    {
        var options = Options with { ReplicationUser = "", PassFile = "/etc/a b/.pgpass" };
        Assert.Equal("application_name=pg-02 host=10.0.0.1 port=5433 user=postgres passfile='/etc/a b/.pgpass'", Build(options, null));
    }

    [Fact]
    public void The_password_is_not_in_the_text_form() =>
        Assert.DoesNotContain("hush", (Options with { Password = "hush" }).ToString(), StringComparison.Ordinal);

    [Theory]
    [InlineData(15, null)]
    [InlineData(16, "scram-sha-256")]
    public void Asks_for_SCRAM_where_libpq_has_the_keyword(int major, string? expected) =>
        Assert.Equal(
            expected, new ServerProof(Authentication: ServerAuthentication.Scram).AddTo(ConnectionInfo.Empty, major)["require_auth"]);

    private static string Build(LocalPostgresOptions options, string? existing) =>
        UpstreamConfig.BuildConnectionInfo(options, existing, new UpstreamAddress("pg01", "10.0.0.1", 5433));
}
