using PgCluster.Engine.Operations;

namespace PgCluster.Tests.Unit.Health;

public sealed class PoolerProductionChecksTests
{
    [Theory]
    [InlineData("1.24.0", "transaction", 5000, 5, 200, "")]
    [InlineData("1.24.0", "transaction", 100, 5, 200, "ClientLimit")]
    [InlineData("1.24.0", "transaction", 5000, 0, 200, "TcpKeepalive")]
    [InlineData("1.21.0", "transaction", 5000, 5, 0, "PreparedStatements")]
    [InlineData("1.21.0", "session", 5000, 5, 0, "")]
    [InlineData("1.18.0", "transaction", 5000, 5, 0, "")]
    public void A_default_that_fails_in_production_is_a_warning(
        string version, string mode, int clients, int idle, int prepared, string warning)
    {
        var checks = PoolerProductionChecks.Run([Pooler(version, mode, clients, idle, prepared)]).ToArray();

        Assert.Equal(3, checks.Length);
        Assert.Equal(warning, string.Concat(checks.Where(c => c.Status == CheckStatus.Warning).Select(c => c.Name)));
    }

    [Theory]
    [InlineData(799, CheckStatus.Passed)]
    [InlineData(800, CheckStatus.Warning)]
    [InlineData(994, CheckStatus.Warning)]
    [InlineData(995, CheckStatus.Failed)]
    public void A_pooler_near_its_limit_warns_and_a_full_one_fails(int clients, CheckStatus expected)
    {
        var checks = PoolerProductionChecks.Run([Pooler("1.24.0", "transaction", 1000, 5, 200) with { Clients = clients }]);

        Assert.Equal(expected, Assert.Single(checks, check => check.Name == "ClientLimit").Status);
    }

    [Fact]
    public void The_limitation_of_an_old_PgBouncer_is_stated() => Assert.Contains(
        PoolerProductionChecks.Run([Pooler("1.18.0", "transaction", 5000, 5, 0)]),
        c => c.Evidence.Contains("does not support prepared statements", StringComparison.Ordinal));

    [Fact]
    public void Checks_are_omitted_for_settings_that_an_older_controller_does_not_report() => Assert.Empty(
        PoolerProductionChecks.Run([Pooler("1.24.0", "transaction", 5000, 5, 200), Pooler("1.24.0", "transaction", null, null, null)]));

    private static PoolerInfo Pooler(string version, string mode, int? clients, int? idle, int? prepared) => new()
    {
        Cluster = "c",
        Name = "a",
        Host = "h",
        Port = 6432,
        Version = version,
        PoolMode = mode,
        Settings = new() { MaxClientConnections = clients, TcpKeepIdleSeconds = idle, MaxPreparedStatements = prepared },
    };
}
