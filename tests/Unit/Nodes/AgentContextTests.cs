using Microsoft.Extensions.Logging.Abstractions;
using NSubstitute;
using PgCluster.Engine.Configuration;
using PgCluster.Engine.Nodes;
using PgCluster.Tests.Unit.Support;

namespace PgCluster.Tests.Unit.Nodes;

public sealed class AgentContextTests
{
    private static readonly NodeConfig Node = new() { Name = "pg01", Host = "pg01", Agent = new HostPort("pg01", 8432), Http = new HostPort("pg01", 8433) };

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_round_that_is_put_off_leaves_the_gate_to_commands_and_comes_when_the_time_is_over()
    {
        var (time, length, budget) = (new FakeTimeProvider(), TimeSpan.FromMilliseconds(250), TimeSpan.FromSeconds(20));
        using var node = new Context(time);
        Task<IDisposable> round;
        using (await node.EnterAsync(Token))
        {
            round = node.EnterRoundAsync(Token);
            node.PutRoundsOff(length);
        }

        await time.WhenTimerAsync(length);
        (await node.EnterAsync(Token).WaitAsync(budget, Token)).Dispose();
        Assert.False(round.IsCompleted);

        time.Advance(length);
        (await round.WaitAsync(budget, Token)).Dispose();
        Assert.True(node.EnterRoundAsync(Token).IsCompletedSuccessfully, "the next round was put off too");
    }

    private sealed class Context(TimeProvider time) : AgentContext(
        Node, new ClusterConfig { Name = "c", Nodes = [Node] }, Substitute.For<IPostgresServer>(), StoreSubstitute.Create(), time, NullLogger.Instance, "1", "m")
    {
        public override void LogFailure(PgClusterException error) => Assert.Fail(error.Message);

        public override void LogDefect(Exception error) => Assert.Fail(error.Message);
    }
}
