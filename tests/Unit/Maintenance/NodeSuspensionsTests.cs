using PgCluster.Engine.Cluster;

namespace PgCluster.Tests.Unit.Maintenance;

public sealed class NodeSuspensionsTests
{
    [Theory]
    [InlineData(0L)]
    [InlineData(TimeSpan.TicksPerMillisecond)]
    [InlineData(2 * TimeSpan.TicksPerMinute)]
    public void A_drain_can_be_waited_for(long ticks) => NodeSuspensions.Verify(Drain(ticks));

    [Theory]
    [InlineData(-1L)]
    [InlineData(TimeSpan.TicksPerDay + 1)]
    public void Nobody_waits_longer_than_a_day(long ticks) =>
        Assert.Equal(Reason.InvalidArgument, Assert.Throws<PgClusterException>(() => NodeSuspensions.Verify(Drain(ticks))).Reason);

    private static NodeSuspensionRequest Drain(long ticks) =>
        new() { Node = "pg03", Why = "a new disk", Actor = "ann@db", Drain = true, DrainTimeout = TimeSpan.FromTicks(ticks) };
}
