using PgCluster.Engine.Cluster;

namespace PgCluster.Tests.Unit.Membership;

public sealed class ServiceUnitTests
{
    private const string Agent = "0::/system.slice/pgcluster-supervise.service\n";

    [Theory]
    [InlineData("0::/system.slice/system-postgresql.slice/postgresql@16-main.service\n", "postgresql@16-main.service")]
    [InlineData(
        "12:cpu:/x.service\n1:name=systemd:/system.slice/postgresql-16.service\n0::/system.slice/postgresql-16.service\n",
        "postgresql-16.service")]
    [InlineData("0::/system.slice/postgresql.service/payload\n", "postgresql.service")]
    // The cgroups of the agent, of a login session and of a container.
    [InlineData(Agent, null)]
    [InlineData("0::/user.slice/user-1000.slice/session-3.scope\n", null)]
    [InlineData("0::/\n", null)]
    [InlineData("", null)]
    [InlineData(null, null)]
    public void The_service_of_a_server_is_reported_unless_it_is_that_of_the_agent(string? server, string? unit) =>
        Assert.Equal(unit, ServiceUnit.OfAnother(server, Agent));
}
