using FsCheck;
using FsCheck.Fluent;
using Npgsql;
using PgCluster.Engine.Configuration;
using PgCluster.Engine.Poolers;
using PgCluster.Tests.Unit.Support;

namespace PgCluster.Tests.Unit.Poolers;

public sealed class ConnectionStringTests
{
    private static readonly ClientLogin Login = new("shop", "app", "/etc/ssl/shop.pem");
    private static readonly ClusterConfig Config = new()
    {
        Name = "shop",
        Tls = new() { CaFile = "/tls/ca.pem" },
        Poolers =
        [
            new() { Name = "a", Host = "10.0.0.11", Keeper = new("10.0.0.11", 8432) },
            new() { Name = "b", Host = "fd00::12", Port = 6433, Keeper = new("fd00::12", 8432) },
        ],
    };

    [Theory]
    [InlineData(
        ClientDriver.Libpq,
        "postgresql://app@10.0.0.11:6432,[fd00::12]:6433/shop?sslmode=verify-full&sslrootcert=/etc/ssl/shop.pem"
        + "&connect_timeout=2&tcp_user_timeout=5000&keepalives_idle=2&keepalives_interval=1&keepalives_count=3")]
    [InlineData(
        ClientDriver.Jdbc,
        "jdbc:postgresql://10.0.0.11:6432,[fd00::12]:6433/shop?user=app&sslmode=verify-full&sslrootcert=/etc/ssl/shop.pem"
        + "&connectTimeout=2&tcpKeepAlive=true&prepareThreshold=0")]
    [InlineData(
        ClientDriver.Npgsql,
        "Host=10.0.0.11:6432,[fd00::12]:6433;Database=shop;Username=app;SSL Mode=VerifyFull;Root Certificate=/etc/ssl/shop.pem;Timeout=4;"
        + "Command Timeout=0;Cancellation Timeout=-1;GSS Encryption Mode=Disable;Tcp Keepalive=true;Tcp Keepalive Time=2;"
        + "Tcp Keepalive Interval=1;No Reset On Close=true;Max Auto Prepare=0")]
    public void The_connection_string_lists_all_poolers_and_sets_timeouts(ClientDriver driver, string expected) =>
        Assert.Equal(expected, ClientConnectionString.Build(driver, Config, Login));

    [Theory]
    [InlineData(ClientDriver.Libpq, 1, 25, 27)]
    [InlineData(ClientDriver.Libpq, 3, 25, 2)]
    [InlineData(ClientDriver.Jdbc, 1, 25, 2)]
    [InlineData(ClientDriver.Npgsql, 1, 25, 27)]
    [InlineData(ClientDriver.Npgsql, 1, 25.5, 28)]
    [InlineData(ClientDriver.Npgsql, 3, 25, 4)]
    [InlineData(ClientDriver.Npgsql, 1, 3600, 1024)]
    public void A_connection_to_the_only_address_outlasts_a_pause(ClientDriver driver, int addresses, double pause, int expected) =>
        Assert.Equal(expected, ConnectTimeoutRule.SecondsAtPoolers(driver, addresses, TimeSpan.FromSeconds(pause)));

    [Fact]
    public void A_direct_connection_does_not_wait_for_a_pause()
    {
        var login = Login with { Target = DirectTarget.Primary };
        var text = ClientConnectionString.Build(ClientDriver.Npgsql, Config, login, [new("10.0.0.10", 5432)]);

        Assert.Equal(2, new NpgsqlConnectionStringBuilder(text).Timeout);
    }

    [Theory]
    [InlineData(1.5, 10, "tcp_user_timeout=3100&keepalives_idle=1&")]
    [InlineData(4, 10, "tcp_user_timeout=5000&keepalives_idle=2&")]
    [InlineData(4, 30, "tcp_user_timeout=8000&keepalives_idle=3&")]
    public void Libpq_leaves_a_lost_pooler_sooner_with_a_standby_lease(double lease, int ttl, string expected)
    {
        var config = Config with { Leader = new() { StandbyLease = TimeSpan.FromSeconds(lease), Ttl = TimeSpan.FromSeconds(ttl) } };

        Assert.Contains(expected, ClientConnectionString.Build(ClientDriver.Libpq, config, Login), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(ClientDriver.Jdbc, "a b", true)]
    [InlineData(ClientDriver.Npgsql, "a b", true)]
    [InlineData(ClientDriver.Jdbc, "B", false)]
    [InlineData(ClientDriver.Libpq, "a b", false)]
    public void A_driver_that_cannot_detect_a_lost_pooler_is_offered_a_local_one(ClientDriver driver, string poolers, bool warns)
    {
        var advice = ConnectionAdvice.For(driver, ConnectionAdvice.Select(Config, poolers.Split(' ')), [Pooler("a"), Pooler("b")], Login);

        Assert.Equal(warns, advice.Warnings.Any(warning => warning.Contains("-PoolerOnly", StringComparison.Ordinal)));
    }

    [Fact]
    public void An_unknown_pooler_is_refused() =>
        Assert.Equal(Reason.PoolerNotFound, Assert.Throws<PgClusterException>(() => ConnectionAdvice.Select(Config, ["c"])).Reason);

    [Fact]
    public void Names_and_paths_survive_quoting() => Prop.ForAll(
        Gen.Elements([.. "aZ9 ;='\"&?/\\%@:,+é#"]).NonEmptyListOf().Select(characters => string.Concat(characters)).ToArbitrary(),
        text =>
        {
            var login = new ClientLogin(text, text, "/" + text);
            var uri = LibpqUri.Parse(ClientConnectionString.Build(ClientDriver.Libpq, Config, login));
            var npgsql = new NpgsqlConnectionStringBuilder(ClientConnectionString.Build(ClientDriver.Npgsql, Config, login));
            Assert.Equal(login, new ClientLogin(uri.Database!, uri.User, uri.ToVariables()["PGSSLROOTCERT"]));
            Assert.Equal(login, new ClientLogin(npgsql.Database!, npgsql.Username, npgsql.RootCertificate));
        }).Verify();

    [Fact]
    public void A_cluster_without_poolers_is_refused() =>
        Assert.Throws<PgClusterException>(() => ClientConnectionString.Build(ClientDriver.Libpq, Config with { Poolers = [] }, Login));

    [Theory]
    [InlineData(200, "transaction", true)]
    [InlineData(0, "session", true)]
    [InlineData(0, "transaction", false)]
    [InlineData(null, "transaction", false)]
    public void Prepared_statements_stay_enabled_only_if_every_pooler_supports_them(int? limit, string mode, bool stayOn)
    {
        PoolerInfo[] poolers = [Pooler("a"), Pooler("b", limit) with { PoolMode = mode }];

        Assert.Equal(stayOn, !Advise(ClientDriver.Jdbc, poolers).ConnectionString.Contains("prepareThreshold=0", StringComparison.Ordinal));
        Assert.Equal(stayOn, Advise(ClientDriver.Libpq, poolers).Warnings.Count == 0);
    }

    [Fact]
    public void A_silent_pooler_weakens_neither_TLS_nor_the_prepared_statement_setting()
    {
        var advice = Advise(ClientDriver.Jdbc, Pooler("a"), Pooler("b") with { Settings = null });

        Assert.Matches("sslmode=verify-full&sslrootcert=/tls/ca.pem.*prepareThreshold=0", advice.ConnectionString);
        Assert.Contains("pooler b are unknown", advice.Warnings[0], StringComparison.Ordinal);
    }

    [Fact]
    public void A_pooler_without_TLS_or_without_the_database_is_named()
    {
        var advice = Advise(ClientDriver.Jdbc, Pooler("a", tls: "disable"), Pooler("b") with { Databases = ["crm"] });

        Assert.DoesNotContain("sslmode", advice.ConnectionString, StringComparison.Ordinal);
        Assert.Equal(
            ["Pooler b does not list database shop", "Pooler a does not offer TLS"], advice.Warnings.Take(2).Select(w => w.Split('.')[0]));
    }

    private static ConnectionAdvice Advise(ClientDriver driver, params PoolerInfo[] poolers) =>
        ConnectionAdvice.For(driver, Config, poolers, Login with { CaFile = null });

    private static PoolerInfo Pooler(string name, int? prepared = 200, string tls = "require") => new()
    {
        Cluster = "shop",
        Name = name,
        Host = "h",
        Port = 6432,
        PoolMode = "transaction",
        Databases = ["shop"],
        Settings = new() { MaxPreparedStatements = prepared, ClientTlsMode = tls },
    };
}
