using PgCluster.Tests.Integration.Fixtures;
using PgCluster.Tests.Integration.Labs;

namespace PgCluster.Tests.Integration.Leadership.Fencing;

public sealed class AgentRestartTests
{
    [Theory]
    [Trait("Run", "soak")]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Agents_that_restart_during_an_outage_of_etcd_do_not_stop_the_primary(bool areKilled)
    {
        await using var lab = await PrivateLab.StartAsync(2);
        var postmaster = lab.Postmaster("pg01");
        await using var writers = await lab.StartWritersAsync(1);
        using (NodeFaults.Freeze(lab.Process(lab.EtcdName)))
        {
            await Task.Delay(lab.Config.Leader.Ttl, ClusterLab.Token);
            foreach (var name in (string[])["agent-pg02", "agent-pg01"])
            {
                var agent = lab.Process(name);
                agent.Signal(areKilled ? UnixSignal.Kill : UnixSignal.Terminate);
                await Poll.UntilAsync($"{name} has exited", () => !agent.IsRunning);
                await lab.StartAgainAsync(name);
                await Task.Delay(lab.Config.Leader.Ttl, ClusterLab.Token);

                Assert.True(postmaster.IsRunning, $"the restart of {name} has stopped the primary");
                Assert.Equal(lab.PortOf("pg01"), await lab.WriteThroughAsync("app"));
            }
        }

        await lab.WaitUntilLedAndSoundAsync();
        Assert.True(postmaster.IsRunning, "the return of etcd has stopped the primary");
        Assert.Empty((await writers.StopAsync(ClusterLab.Token)).Errors);
    }
}
