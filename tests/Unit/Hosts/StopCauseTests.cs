using PgCluster.Engine.Features.Maintenance;

namespace PgCluster.Tests.Unit.Hosts;

public sealed class StopCauseTests
{
    [Theory]
    [InlineData("", StopCause.AgentOnly)]
    [InlineData("412 pgcluster-supervise.service restart running\n", StopCause.AgentOnly)]
    [InlineData("412 pgcluster-supervise.service restart running\n413 pgbouncer.service stop running\n", StopCause.AgentOnly)]
    [InlineData("412 pgcluster-supervise.service stop running\n", StopCause.UnitStop)]
    [InlineData("98  shutdown.target              start waiting\n412 pgcluster-supervise.service stop  running\n", StopCause.HostShutdown)]
    internal void The_stop_cause_is_derived_from_the_systemd_job_of_the_agent(string jobs, StopCause expected) =>
        Assert.Equal(expected, StopCauses.Parse(jobs, "pgcluster-supervise.service"));
}
