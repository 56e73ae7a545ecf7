using PgCluster.Engine.Cluster;
using PgCluster.Engine.Features.Backups;

namespace PgCluster.Tests.Unit.Backups;

public sealed class RestoreFencingTests
{
    private static readonly PostgresStatus Primary = new() { Role = NodeRole.Primary, State = NodeState.Running, PostmasterPid = 100 };

    [Theory]
    [InlineData(NodeState.Running)]
    [InlineData(NodeState.Starting)]
    [InlineData(NodeState.Unknown)]
    public void A_primary_with_a_postmaster_is_not_fenced(NodeState state) =>
        Assert.False(RestoreRule.ProvesFenced(Primary with { State = state }));

    [Fact]
    public void A_server_that_could_not_be_examined_is_not_fenced()
    {
        Assert.False(RestoreRule.ProvesFenced(null));
        Assert.False(RestoreRule.ProvesFenced(new() { State = NodeState.Unknown, PortTaken = true }));
    }

    [Fact]
    public void A_server_that_is_down_or_read_only_is_fenced()
    {
        Assert.True(RestoreRule.ProvesFenced(Primary with { State = NodeState.Crashed, PostmasterPid = 0 }));
        Assert.True(RestoreRule.ProvesFenced(new() { State = NodeState.Unknown, Data = DataDirectoryState.Empty }));
        Assert.True(RestoreRule.ProvesFenced(Primary with { Role = NodeRole.Standby }));
        Assert.True(RestoreRule.ProvesFenced(Primary with { State = NodeState.Starting, Deposed = true }));
    }
}
