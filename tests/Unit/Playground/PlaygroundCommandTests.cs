using PgCluster.Agent.Commands;

namespace PgCluster.Tests.Unit.Playground;

public sealed class PlaygroundCommandTests
{
    [Fact]
    public void Of_an_option_that_is_set_twice_the_last_value_counts() => Assert.Equal(
        new Dictionary<string, string> { ["leader.ttl"] = "4s", ["a"] = "b=c" },
        PlaygroundCommand.ReadSettings(["leader.ttl=3s", "a=b=c", "leader.ttl=4s"]));

    [Fact]
    public void An_option_without_a_value_is_refused() =>
        Assert.Equal(
            Reason.InvalidArgument, Assert.Throws<PgClusterException>(() => PlaygroundCommand.ReadSettings(["leader.ttl"])).Reason);
}
