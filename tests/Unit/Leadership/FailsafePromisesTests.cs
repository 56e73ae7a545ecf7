using NSubstitute;
using PgCluster.Engine.Configuration;
using PgCluster.Engine.Leadership;
using PgCluster.Engine.Ports;
using PgCluster.Tests.Unit.Support;

namespace PgCluster.Tests.Unit.Leadership;

public sealed class FailsafePromisesTests
{
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void An_agent_that_has_not_read_etcd_may_be_promised_for_one_lease_whatever_its_file_says(bool failsafe)
    {
        var time = new FakeTimeProvider();
        var config = new ClusterConfig { Name = "c", Leader = new() { Failsafe = failsafe } };
        var promises = new FailsafePromises(config, new LeadershipNotes(Substitute.For<ISoftwareWatchdog>()), time);

        Assert.True(promises.MayBePromised);
        time.Advance(config.Leader.Ttl);
        Assert.False(promises.MayBePromised);
    }
}
