using PgCluster.Engine.Configuration;
using PgCluster.Engine.Poolers;
using PgCluster.Hosts;
using PgCluster.Tests.Unit.Hosts;

namespace PgCluster.Tests.Unit.VirtualAddress;

public sealed class AddressSetupTests
{
    private const string Networks = "network=127.0.0.1/8\nnetwork=10.9.0.11/24\nnetwork=fd00::11/64\n";
    private const string Answered = Networks + "virtual_address_owner=02:00:00:00:00:09\n";

    [Theory]
    [InlineData("10.0.0.10", "10.0.0.10")]
    [InlineData("FD00:0::10", "fd00::10")]
    [InlineData("10.0.0.10/24", null)]
    [InlineData("10.0.0.10:6432", null)]
    [InlineData("10.0.0.010", null)]
    [InlineData("10.10", null)]
    [InlineData("[fd00::10]:6432", null)]
    [InlineData("fe80::1", null)]
    [InlineData("::1", null)]
    [InlineData("127.0.0.2", null)]
    [InlineData("224.0.0.18", null)]
    [InlineData("db.example.com", null)]
    public void Only_an_unambiguous_unicast_address_is_accepted(string typed, string? expected) =>
        Assert.Equal(expected, VirtualAddressConfig.Normalize(typed));

    [Theory]
    [InlineData("10.9.0.10", Networks, false, "^$")]
    [InlineData("fd00::10", Networks, false, "^$")]
    [InlineData("10.9.1.10", Networks, false, "not a host address")]
    [InlineData("10.9.1.10", Networks, true, "^$")]
    [InlineData("10.9.0.255", Networks, false, "not a host address")]
    [InlineData("10.9.0.0", Networks, false, "not a host address")]
    [InlineData("fd00::11", Networks, true, "in use by pg1")]
    [InlineData("10.9.0.10", Answered, false, "in use by 02:")]
    [InlineData("10.9.0.10", Answered, true, "^$")]
    [InlineData("10.9.0.10", Answered + "virtual_address=configured", false, "^$")]
    [InlineData("10.9.0.10", Networks + "missing_callback=move", true, "move is missing or not executable on pg1")]
    [InlineData("10.9.0.10", "", false, "could not read")]
    public void Setup_refuses_an_address_that_is_in_use_or_outside_the_network(string ip, string survey, bool hasCallback, string expected)
    {
        var config = With(new() { Ip = ip, Callback = hasCallback ? ["move"] : [] });
        var checks = AddressChecks.Run(config, [new(SshTarget.Parse("pg1"), survey, default)]);

        Assert.Matches(expected, string.Concat(checks.Select(check => check.Evidence)));
    }

    [Fact]
    public void The_configuration_needs_one_port_and_an_address_of_no_host()
    {
        var config = With(new() { Ip = "10.9.0.10" });

        Assert.Empty(ConfigRules.Check(config));
        Assert.Single(ConfigRules.Check(config with { Poolers = [config.Poolers[0], config.Poolers[1] with { Port = 6433 }] }));
        Assert.Single(ConfigRules.Check(With(new() { Ip = config.Nodes[0].Host })));
        Assert.Single(ConfigRules.Check(With(new() { Callback = ["move"] })));
    }

    [Fact]
    public void A_connection_string_has_the_address_unless_poolers_are_named()
    {
        var (config, login) = (With(new() { Ip = "fd00::10" }), new ClientLogin("shop", null, null));

        Assert.Contains("//[fd00::10]:6432/", ClientConnectionString.Build(ClientDriver.Jdbc, config, login), StringComparison.Ordinal);
        Assert.Contains(
            $"//{config.Poolers[0].Host}:6432/",
            ClientConnectionString.Build(ClientDriver.Jdbc, ConnectionAdvice.Select(config, ["pg1"]), login), StringComparison.Ordinal);
    }

    private static ClusterConfig With(VirtualAddressConfig address) => Documents.Of(3).Config with { VirtualAddress = address };
}
