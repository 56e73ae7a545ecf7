using PgCluster.Engine.Cluster;
using PgCluster.Engine.Store;
using PgCluster.Tests.Integration.Fixtures;
using PgCluster.Tests.Integration.Labs;

namespace PgCluster.Tests.Integration.Leadership.Fencing;

/// <summary>The leader's key expires in etcd while its server continues to run.</summary>
[Trait("Run", "all")]
public sealed class LeaderWithoutEtcdTests
{
    private static CancellationToken Token => ClusterLab.Token;

    [Theory]
    [InlineData("automatic")]
    [InlineData("manual", Traits = ["Run", "soak"])]
    public async Task The_target_refuses_a_forced_failover_whose_client_cannot_see_the_primary(string mode)
    {
        await using var lab = await PrivateLab.StartAsync(3, ("failover.mode", mode));
        await using var link = await lab.CutLeaderFromEtcdAsync();
        await lab.UntilNoLeaderAsync();

        // Acts as the client of a forced failover that has skipped its checks: takes the lock, records the decision, and orders the
        // promotion.
        await using var held = await lab.Store.AcquireLockAsync(
            new StoreKeys(lab.Config.Etcd.PrimaryKey).Lock, LockHolder.FromJson(""), Poll.Budget, Poll.Budget, Token);
        var decision = new OperationDecision("forced", DecisionState.Running, "pg01", "pg02");
        await lab.Store.PutAsync(StoreKeys.Operation, decision.ToJson(), null, Token);

        var refusal = await Assert.ThrowsAsync<PgClusterException>(
            () => lab.Peers.Node("pg02").PromoteAsync(new(decision.Id, held.Key, held.CreateRevision), Token));

        Assert.Equal(Reason.OldPrimaryStillRunning, refusal.Reason);
        Assert.Equal(lab.PortOf("pg01"), await lab.WriteThroughAsync("app"));
    }

    [Fact]
    [Trait("Run", "soak")]
    public async Task A_promise_lasts_as_long_as_the_lease_of_the_leader()
    {
        await using var lab = await PrivateLab.StartAsync(3, ("leader.standby_lease", "0s"));
        await using var link = await lab.CutLeaderFromEtcdAsync(("leader.ttl", "24s"));
        await lab.UntilNoLeaderAsync();
        var postmaster = lab.Postmaster("pg01");

        using (NodeFaults.Freeze(lab.Process("agent-pg01")))
        {
            await Poll.UntilAsync("another node has the lease", async () => await lab.Store.GetLeaderAsync(Token) is not null);
            Assert.False(postmaster.IsRunning, "the old primary is still running");
        }
    }

    [Fact]
    [Trait("Run", "soak")]
    public async Task A_hung_primary_is_replaced()
    {
        await using var lab = await PrivateLab.StartAsync();
        await using var link = await lab.CutLeaderFromEtcdAsync();
        var postmaster = lab.Postmaster("pg01");

        using (lab.Hang("pg01"))
        {
            await lab.UntilReplacedAsync("pg01");
            Assert.False(postmaster.IsRunning, "the old primary is still running");
        }
    }

    [Fact]
    [Trait("Guarantee", "performance")]
    public async Task Writes_during_the_outage_count_toward_the_loss_bound()
    {
        await using var lab = await PrivateLab.StartAsync(3, ("synchronous.mode", "performance"), ("failover.max_data_loss", "1MiB"));
        using (NodeFaults.Freeze(lab.Process(lab.EtcdName)))
        using (await lab.StopReplicationAsync())
        {
            await lab.InsertAsync("pg01", "unreplicated", 100_000);
            await Task.Delay(lab.Config.Leader.Ttl, Token);
            await lab.PowerOffAsync("pg01");
        }

        await lab.UntilRecordedAsync([], "election", "failover.max_data_loss");
        await lab.AssertNoFailoverAsync();
    }

    [Fact]
    [Trait("Run", "soak")]
    public async Task An_outage_that_returns_while_the_leader_acquires_a_new_lease_does_not_stop_the_primary()
    {
        await using var lab = await PrivateLab.StartAsync();
        var postmaster = lab.Postmaster("pg01");
        await using var link = await lab.CutLeaderFromEtcdAsync();
        await lab.UntilNoLeaderAsync();

        // etcd is reachable again, until the agent sends the request that would write its new leader record.
        link.Cut();
        await link.RestoreUntilRequestAsync("{\"node\":\"pg01\",\"timeline\":"u8).WaitAsync(Poll.Budget, Token);
        await Task.Delay(lab.Config.Leader.Ttl * 2, Token);

        Assert.True(postmaster.IsRunning, "the primary has stopped");
        await lab.AssertNoFailoverAsync();
    }

    [Fact]
    [Trait("Run", "soak")]
    public async Task An_outage_immediately_after_a_reload_does_not_stop_the_primary()
    {
        await using var lab = await PrivateLab.StartAsync();
        var (postmaster, term) = (lab.Postmaster("pg01"), (await lab.Store.GetLeaderAsync(Token))!.Term);
        await lab.StartAgainAsync("agent-pg01");
        await Poll.UntilAsync("the successor has the lease", async () => (await lab.Store.GetLeaderAsync(Token))!.Term != term);

        using (NodeFaults.Freeze(lab.Process(lab.EtcdName)))
        {
            await Task.Delay(lab.Config.Leader.Ttl * 2, Token);
            Assert.True(postmaster.IsRunning, "the primary has stopped");
        }
    }

    [Fact]
    [Trait("Run", "soak")]
    public async Task The_primary_accepts_writes_after_the_agents_of_all_standbys_were_reloaded()
    {
        await using var lab = await PrivateLab.StartAsync();
        await Poll.UntilAsync("both standbys grant the lease", async () =>
            (await ClusterState.ReadAsync(lab.Store, lab.Config, Token)).StandbyLease?.Grants.Count == 2);
        await lab.KillAsync(lab.EtcdName);

        await lab.ReloadAsync("pg02");
        await lab.ReloadAsync("pg03");
        await Task.Delay(lab.Config.Leader.Ttl, Token);

        Assert.Equal(lab.PortOf("pg01"), await lab.WriteThroughAsync("app"));
    }
}
