using PgCluster.Engine.Operations;

namespace PgCluster.Tests.Unit.Failover;

public sealed class TargetSynchronousCheckTests
{
    private static readonly string[] Nodes = ["a", "b", "c"];

    [Theory]
    [InlineData("", "", null)]
    [InlineData("ANY 1 (b, c)", "ANY 1 (a, c)", CheckStatus.Passed)]
    [InlineData("ANY 1 (b, c)", "ANY 1 (a, b, c)", CheckStatus.Passed)]
    [InlineData("*", "*", CheckStatus.Passed)]
    [InlineData("b", "", CheckStatus.Warning)]
    [InlineData("ANY 2 (b, c)", "ANY 1 (a, c)", CheckStatus.Warning)]
    [InlineData("b", "b", CheckStatus.Failed)]
    [InlineData("ANY 2 (b, c)", "ANY 2 (b, c)", CheckStatus.Failed)]
    [InlineData("", "gone", CheckStatus.Failed)]
    public void The_list_of_the_target_is_compared_with_that_of_the_primary(string primary, string target, CheckStatus? status)
    {
        Assert.Equal(status, TargetSynchronousCheck.Run(SynchronousMode.Manual, primary, "b", target, Nodes)?.Status);
        Assert.Null(TargetSynchronousCheck.Run(SynchronousMode.Availability, primary, "b", target, Nodes));
    }

    [Fact]
    public void The_remedy_contains_a_valid_standby_list() => Assert.Contains(
        "on b, run ALTER SYSTEM SET synchronous_standby_names = 'ANY 1 (\"a\", \"c\")'",
        TargetSynchronousCheck.Run(SynchronousMode.Manual, "ANY 1 (b)", "b", "", Nodes)!.Remedy, StringComparison.Ordinal);
}
