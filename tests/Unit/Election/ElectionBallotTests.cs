using NSubstitute;
using PgCluster.Engine.Configuration;
using PgCluster.Engine.Election;
using PgCluster.Engine.Leadership;
using PgCluster.Engine.Nodes;
using PgCluster.Engine.Store;
using PgCluster.Engine.Topology;
using PgCluster.Tests.Unit.Support;

namespace PgCluster.Tests.Unit.Election;

public sealed class ElectionBallotTests
{
    private readonly IClusterStore _store = StoreSubstitute.Create();

    [Fact]
    public async Task A_node_whose_agent_says_that_it_cannot_lead_votes_and_another_wins()
    {
        var cancel = TestContext.Current.CancellationToken;
        _store.ListAsync(Arg.Any<string>(), Arg.Any<CancellationToken>()).Returns(new StoreRange([], 1));
        Put(StoreKeys.LastLeader, new LastLeader("pg01", 1, "t", new Lsn(9)).ToJson());
        Put(StoreKeys.Synchronous, Engine.Failover.SynchronousPolicyRecord.Parse("pg01", 1, "ANY 1 (pg02, pg03)").ToJson());
        var config = new ClusterConfig { Name = "test", Nodes = [Node("pg01"), Node("pg02"), Node("pg03")] };

        var verdict = await (await ElectionBallot.ReadAsync(_store, config, cancel)).VoteAsync(config, (node, _) => Task.FromResult(Vote(node.Name)), "pg01", _ => null, TimeProvider.System, cancel);

        Assert.Equal("pg03", verdict.Winner);
        Assert.True(verdict.Vouched);
        Assert.Contains("its guard does not start", verdict.Candidates.Single(c => c.Node == "pg02").Reasons);
    }

    private static NodeConfig Node(string name) => new() { Name = name, Host = "127.0.0.1", Agent = new HostPort("127.0.0.1", 1), Http = new HostPort("127.0.0.1", 2) };

    private static NodeReport Vote(string name) =>
        new(name, new PostgresStatus { State = NodeState.NotStreaming, Role = NodeRole.Standby, Timeline = 1, Lsn = new Lsn(9) }, "1", DateTimeOffset.UnixEpoch)
        {
            CannotLead = name == "pg02" ? "its guard does not start" : null,
        };

    private void Put(string key, string value) => _store.GetAsync(key, Arg.Any<CancellationToken>()).Returns(new StoreEntry(key, value, 1, 1, 1));
}
