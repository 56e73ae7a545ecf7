using PgCluster.Adapters.PgBouncer;
using PgCluster.Engine.Configuration;
using PgCluster.Engine.Poolers;

namespace PgCluster.Tests.Unit.Poolers;

public sealed class ProductionTemplateTests
{
    private static readonly PoolerConfig Pooler = new() { Name = "pg01", Host = "10.0.0.11", Keeper = new("10.0.0.11", 8432) };
    private static readonly ClusterConfig Config = new() { Name = "shop", Poolers = [Pooler] };

    [Theory]
    [InlineData("1.18.0", false, false)]
    [InlineData("1.21.0", true, false)]
    [InlineData("1.25.1", true, true)]
    public void The_template_has_only_settings_that_the_version_supports(string version, bool prepared, bool notify)
    {
        var settings = Settings(Config, version);

        Assert.Equal((prepared, notify), (settings.ContainsKey("max_prepared_statements"), settings.ContainsKey("query_wait_notify")));
    }

    [Fact]
    public void The_template_uses_TLS_when_it_is_configured()
    {
        var settings = Settings(Config with
        {
            Tls = new() { CaFile = "/t/ca.pem", CertFile = "/t/host.pem", KeyFile = "/t/host.key" },
            Postgres = new() { CaFile = "/p/ca.pem" },
        });

        Assert.Equal(("require", "/t/host.key"), (settings["client_tls_sslmode"], settings["client_tls_key_file"]));
        Assert.Equal(("verify-full", "/p/ca.pem"), (settings["server_tls_sslmode"], settings["server_tls_ca_file"]));
        Assert.DoesNotContain(Settings(Config).Keys, name => name.Contains("tls", StringComparison.Ordinal));
    }

    [Fact]
    public void Timeouts_and_pool_size_are_derived_from_the_cluster_configuration()
    {
        var settings = Settings(Config with
        {
            Leader = new() { Ttl = TimeSpan.FromSeconds(4) },
            Failover = new() { PauseExpiry = TimeSpan.FromMinutes(5) },
            Poolers = [.. Enumerable.Repeat(Pooler, 8)],
        });

        Assert.Equal(
            ("3000", "2", "600", "10"),
            (settings["tcp_user_timeout"], settings["tcp_keepidle"], settings["query_wait_timeout"], settings["default_pool_size"]));
    }

    [Theory]
    [InlineData("pgbouncer")]
    [InlineData("my shop")]
    [InlineData("a\n[pgbouncer]")]
    public void A_database_that_PgBouncer_cannot_name_is_refused(string name) => Assert.Equal(
        Reason.InvalidConfiguration,
        Assert.Throws<PgClusterException>(() => Settings(Config with { Postgres = new() { Database = name } })).Reason);

    private static Dictionary<string, string> Settings(ClusterConfig config, string version = "1.18.0")
    {
        var file = PgBouncerFile.Read(ProductionTemplate.Text(config, Pooler, version, followsServer: false), "template");
        Assert.Null(file.Mistake);
        return file.Entries.Where(entry => entry.Section == "pgbouncer").ToDictionary(entry => entry.Name, entry => entry.Value);
    }
}
