using PgCluster.Agent.Commands;

namespace PgCluster.Tests.Unit.Playground;

public sealed class PlaygroundCommandTests
{
    [Fact]
    public void The_last_value_of_a_repeated_option_wins() => Assert.Equal(
        new Dictionary<string, string> { ["leader.ttl"] = "4s", ["a"] = "b=c" },
        PlaygroundCommand.ReadSettings(["leader.ttl=3s", "a=b=c", "leader.ttl=4s"]));

    [Fact]
    public void An_option_without_a_value_is_refused() =>
        Assert.Equal(
            Reason.InvalidArgument, Assert.Throws<PgClusterException>(() => PlaygroundCommand.ReadSettings(["leader.ttl"])).Reason);
}
