using PgCluster.Adapters.Peers;

namespace PgCluster.Tests.Unit.Pacemaker;

public sealed class PgcmSecondsTests
{
    [Theory]
    [InlineData(0, 1)]
    [InlineData(0.2, 1)]
    [InlineData(1, 1)]
    [InlineData(4.001, 5)]
    [InlineData(25, 25)]
    [InlineData(1e11, int.MaxValue)]
    public void Durations_for_pgcm_are_rounded_up_to_whole_seconds(double seconds, int expected) =>
        Assert.Equal(expected, PgcmPoolerAgent.Seconds(TimeSpan.FromSeconds(seconds)));
}
