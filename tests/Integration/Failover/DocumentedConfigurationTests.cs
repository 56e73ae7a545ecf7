using PgCluster.Tests.Integration.Fixtures;

namespace PgCluster.Tests.Integration.Failover;

/// <summary>
/// An automatic failover under each configuration that the manual recommends. Synchronous lists, archiving, slots and the agents' role
/// have theirs in <see cref="QuorumTests"/>, <see cref="ArchiveTests"/>, <see cref="ExternalSlotTests"/> and <see cref="AgentRoleTests"/>.
/// </summary>
[Trait("Run", "all")]
public sealed class DocumentedConfigurationTests
{
    [Theory]
    [InlineData(3, true, "synchronous.mode=availability postgres.authentication=scram")]
    [InlineData(2, false, "synchronous.mode=availability")]
    [InlineData(3, false, "synchronous.mode=protection")]
    [InlineData(3, false, "synchronous.mode=performance")]
    [InlineData(3, false, "leader.failsafe=true leader.ttl=3s etcd.timeout=1s")]
    public async Task The_loss_of_the_primarys_host_needs_no_operator(int nodes, bool tls, string settings)
    {
        await using var lab = new ConfiguredLab(nodes, tls, settings);
        await lab.InitializeAsync();
        await lab.WaitUntilLedAsync();
        var old = await lab.PrimaryAsync();
        await lab.InsertAsync(old, "kept", 100);
        await lab.UntilReplayedAsync();
        await Poll.UntilAsync("a standby could be elected", async () => (await lab.Cluster.RehearseElectionAsync(ClusterLab.Token)).Winner is not null);

        await lab.PowerOffAsync(old);

        var next = await lab.UntilReplacedAsync(old);
        Assert.Equal(lab.PortOf(next), await lab.WriteThroughAsync(lab.Info.Poolers[^1].Name));
        await lab.PowerOnAsync(old);
        await Poll.UntilAsync("every other node streams from the new primary", async () =>
            await lab.SqlAsync(next, "SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming'") == $"{nodes - 1}");
        Assert.Equal("100", await lab.SqlAsync(next, "SELECT count(*) FROM kept"));
    }

    private sealed class ConfiguredLab(int nodes, bool tls, string settings) : ClusterLab
    {
        protected override int Nodes => nodes;

        protected override bool Tls => tls;

        protected override bool Synchronous => Settings.GetValueOrDefault("synchronous.mode") != "performance";

        protected override Dictionary<string, string> Settings => settings.Split(' ').Select(setting => setting.Split('=')).ToDictionary(pair => pair[0], pair => pair[1]);
    }
}
