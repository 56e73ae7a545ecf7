using PgCluster.Engine.Cluster;

namespace PgCluster.Tests.Unit.Maintenance;

public sealed class NodeSuspensionsTests
{
    [Theory]
    [InlineData(0L)]
    [InlineData(TimeSpan.TicksPerMillisecond)]
    [InlineData(2 * TimeSpan.TicksPerMinute)]
    public void A_drain_timeout_within_range_is_accepted(long ticks) => NodeSuspensions.Verify(Drain(ticks));

    [Theory]
    [InlineData(-1L)]
    [InlineData(TimeSpan.TicksPerDay + 1)]
    public void A_drain_timeout_below_zero_or_above_a_day_is_refused(long ticks) =>
        Assert.Equal(Reason.InvalidArgument, Assert.Throws<PgClusterException>(() => NodeSuspensions.Verify(Drain(ticks))).Reason);

    private static NodeSuspensionRequest Drain(long ticks) =>
        new() { Node = "pg03", Why = "a new disk", Actor = "ann@db", Drain = true, DrainTimeout = TimeSpan.FromTicks(ticks) };
}
