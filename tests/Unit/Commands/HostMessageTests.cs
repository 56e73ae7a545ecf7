using System.Net.Sockets;
using PgCluster.Agent.Commands;
using PgCluster.Agent.Hosting;
using PgCluster.Handoff;
using PgCluster.Tests.Unit.Configuration;

namespace PgCluster.Tests.Unit.Commands;

public sealed class HostMessageTests
{
    [Fact]
    public void The_setup_of_a_host_whose_name_is_no_node_names_the_option()
    {
        var config = ConfigTexts.Load(ConfigTexts.ThreeNodes).Config;

        var error = Assert.Throws<PgClusterException>(() => HostCommand.NodeOf(config, null, "db1"));

        Assert.Contains("--node (one of pg01, pg02", error.Message, StringComparison.Ordinal);
        Assert.Equal("pg02", HostCommand.NodeOf(config, "pg02", "db1"));
        Assert.Equal("pg01", HostCommand.NodeOf(config, null, "PG01"));
    }

    [Theory]
    [InlineData(SocketError.AddressAlreadyInUse, true)]
    [InlineData(SocketError.AddressNotAvailable, false)]
    public void A_port_that_is_in_use_names_the_options_of_the_proxy_and_the_agent(SocketError cause, bool namesOptions)
    {
        var error = new HandoffException(HandoffError.System, "could not listen on 127.0.0.1:8432", new SocketException((int)cause));

        Assert.Equal(namesOptions, DaemonHandoff.DescribeListenError(error).Contains("poolers.keeper", StringComparison.Ordinal));
    }
}
