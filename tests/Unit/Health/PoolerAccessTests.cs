using System.Net;
using PgCluster.Engine.Access;
using PgCluster.Engine.Configuration;
using PgCluster.Engine.Operations;
using PgCluster.Engine.Ports;

namespace PgCluster.Tests.Unit.Health;

public sealed class PoolerAccessTests
{
    private const string Shop = "host shop app 10.0.0.0/24 md5";

    [Theory]
    [InlineData(Shop, Shop)]
    [InlineData(Shop, "host all all all md5")]
    [InlineData(Shop, "host other,shop app 10.0.0.9/32 md5")]
    [InlineData(Shop, "host shop app apps.example md5")]
    [InlineData(Shop, "hostnossl all all all reject; hostssl shop app 10.0.0.0/8 md5")]
    [InlineData(Shop, "host shop app samenet md5")]
    [InlineData(Shop, "host shop app unknown.example md5")]
    [InlineData(Shop, "host /^sh +staff 10.0.0.0/24 md5")]
    [InlineData(Shop, $"host all +former all reject; {Shop}")]
    [InlineData("host shop app 10.0.1.0/24 md5", "")]
    [InlineData("host shop app samehost md5", "")]
    [InlineData("host replication all all md5", "")]
    [InlineData($"host all all 10.0.0.9/32 reject; {Shop}", "")]
    public void A_standby_passes_unless_it_definitely_rejects_a_login_that_the_primary_accepts(string primary, string standby) =>
        Assert.Equal(CheckStatus.Passed, Assert.Single(Check(primary, standby)).Status);

    [Theory]
    [InlineData(Shop, "")]
    [InlineData(Shop, "host shop app 10.0.1.0/24 md5")]
    [InlineData(Shop, "host shop app ::/0 md5")]
    [InlineData(Shop, "host shop app other.example md5")]
    [InlineData(Shop, "host all postgres all md5; host replication all all md5")]
    [InlineData(Shop, "hostgssenc all all all md5")]
    [InlineData(Shop, $"host all all 10.0.0.9/32 reject; {Shop}")]
    [InlineData("host all all apps.example md5", "host shop app all reject; host all all all md5")]
    public void A_standby_that_would_refuse_a_pooler_is_named_with_the_login(string primary, string standby)
    {
        var check = Assert.Single(Check(primary, standby));
        Assert.Equal(CheckStatus.Warning, check.Status);
        Assert.StartsWith(
            "pg_hba.conf on pg01 accepts pooler app from 10.0.0.9 (database shop, user app), but pg_hba.conf on pg02", check.Evidence,
            StringComparison.Ordinal);
    }

    [Fact]
    public void A_pooler_on_a_node_is_checked_with_the_address_of_that_node() =>
        Assert.Contains(
            "from 10.0.0.1 ", Assert.Single(Check(Shop, "host shop app 10.0.0.9/32 md5", beside: "pg01")).Evidence,
            StringComparison.Ordinal);

    [Theory]
    [InlineData(null, Shop)]
    [InlineData(Shop, null)]
    public void The_check_is_skipped_for_an_unreadable_file(string? primary, string? standby) => Assert.Empty(Check(primary, standby));

    private static IEnumerable<PreflightCheck> Check(string? primary, string? standby, string? beside = null) =>
        PoolerAccess.Check(CheckupTests.Sound with
        {
            Config = new ClusterConfig { Name = "c", Nodes = [CheckupTests.Sound.Config.Nodes[0] with { Host = "pg01.example" }] },
            View = CheckupTests.Sound.View with
            {
                Poolers =
                [
                    .. CheckupTests.Sound.View.Poolers.Select(
                        p => p with { Pooler = p.Pooler with { Name = "app", Host = "apps.example", Node = beside } })
                ]
            },
            Settings = new Dictionary<string, ObservedSettings> { ["pg01"] = With(primary), ["pg02"] = With(standby) },
            Addresses = new Dictionary<string, IReadOnlyList<IPAddress>>
            {
                ["pg01.example"] = [IPAddress.Parse("10.0.0.1")],
                ["apps.example"] = [IPAddress.Parse("10.0.0.9")],
                ["other.example"] = [IPAddress.Parse("10.0.0.10")],
                ["unknown.example"] = [],
            },
        });

    private static ObservedSettings With(string? lines) => new(true, true, TimeSpan.Zero)
    {
        Access = lines?.Split("; ", StringSplitOptions.RemoveEmptyEntries).Select(HbaRule.Parse).ToArray(),
    };
}
