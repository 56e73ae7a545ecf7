using PgCluster.Engine.Cluster;
using PgCluster.Engine.Replication;

namespace PgCluster.Tests.Unit.Synchronous;

public sealed class LostDiskQuorumTests
{
    [Theory]
    [InlineData(600UL, true)]
    [InlineData(200UL, false)]
    public void A_last_leader_whose_disk_has_gone_back_proves_nothing_of_what_it_had_confirmed_before(ulong position, bool isComplete)
    {
        var before = new SynchronousPolicyRecord("pg01", 1, 1, ["pg02"], EndsAt: new(1, new(500)));
        var quorum = new CommitQuorum(
            new("pg02", 2, 1, ["pg01"], before),
            new LastLeader("pg02", 2, "t") { Flushed = new(600) },
            [
                ("pg01", new PostgresStatus { Role = NodeRole.Primary, State = NodeState.Crashed, Timeline = 1 }),
                ("pg02", new PostgresStatus { Role = NodeRole.Standby, State = NodeState.NotStreaming, Timeline = 1, Lsn = new(position) }),
            ]);

        Assert.Equal(isComplete, quorum.Judge("pg02").IsComplete);
    }
}
