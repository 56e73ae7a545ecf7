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
    // The agent's own, one that a person started, and a container's.
    [InlineData(Agent, null)]
    [InlineData("0::/user.slice/user-1000.slice/session-3.scope\n", null)]
    [InlineData("0::/\n", null)]
    [InlineData("", null)]
    [InlineData(null, null)]
    public void A_server_is_kept_by_the_service_it_runs_in_unless_that_is_the_agents(string? server, string? unit) =>
        Assert.Equal(unit, ServiceUnit.OfAnother(server, Agent));
}
