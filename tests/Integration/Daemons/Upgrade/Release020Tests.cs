using PgCluster.Adapters.Guard;
using PgCluster.Playground;
using PgCluster.Tests.Integration.Fixtures;
using PgCluster.Tests.Integration.Labs;

namespace PgCluster.Tests.Integration.Daemons.Upgrade;

[Trait("Run", "soak")]
public sealed class Release020Tests(Release020 released) : RollingUpgradeTests(released), IClassFixture<Release020>
{
    [Fact]
    public async Task An_upgrade_in_place_works_with_mixed_agents_and_restores_fencing_below_a_symbolic_link()
    {
        await using var lab = new Lab(Released.Program);
        await lab.InitializeAsync();
        var (current, _) = await AgentProgram.PrepareAsync(
            TestAgent.Path, ClusterLab.Account, Path.Combine(lab.Info.Path, "current"), TimeProvider.System, ClusterLab.Token);
        var nodes = await lab.SettledNodesAsync();
        var linked = nodes[1];
        await lab.MoveBelowLinkAsync(linked);
        await lab.SettledNodesAsync();
        await using var meter = await lab.StartWritersAsync(4);

        // A current agent hands the primary role to the old agent whose data directory is below the link.
        await lab.ReplaceAsync("agent-" + nodes[0], current);
        await lab.FailOverWhenReadyAsync(linked);
        await lab.SettledNodesAsync();

        // The upgrade of that agent replaces its software watchdog, and leaves the server running.
        var postmaster = lab.Postmaster(linked);
        using var file = SoftwareWatchdogFile.Open(SoftwareWatchdogFile.PathOf(lab.DataOf(linked), lab.Config.Agent.HandoffDirectory));
        var oldWatchdog = file.Guard;
        Assert.True(oldWatchdog.IsRunning);

        await lab.ReplaceAsync("agent-" + linked, current);

        var gap = await meter.StopAsync(CancellationToken.None);
        Assert.Empty(gap.Errors);
        Assert.Equal(0L, gap.LostCommits);
        Assert.True(postmaster.IsRunning);
        Assert.False(oldWatchdog.IsRunning);

        // The new watchdog fences the server when the agent hangs.
        using (NodeFaults.Freeze(lab.Process("agent-" + linked)))
        {
            await Poll.UntilAsync("the watchdog has killed the server", () => !postmaster.IsRunning);
            await lab.UntilReplacedAsync(linked);
        }

        await lab.WaitUntilLedAndSoundAsync();
    }

    private sealed class Lab(string program) : UpgradeLab
    {
        protected override bool HasFixedLogins => true;

        protected override Task<string> FindAgentAsync() => Task.FromResult(program);
    }
}
