using PgCluster.Adapters.Guard;
using PgCluster.Adapters.Postgres;
using PgCluster.Adapters.Process;
using PgCluster.Tests.Integration.Fixtures;
using PgCluster.Tests.Integration.Labs;

namespace PgCluster.Tests.Integration.Leadership.Fencing;

[Trait("Run", "soak")]
public sealed class InheritedDeadlineTests
{
    [Fact]
    public async Task A_server_rejoins_only_after_the_watchdog_deadline_of_its_previous_agent()
    {
        await using var lab = await PrivateLab.StartAsync();
        await lab.KillAsync("agent-pg01");
        await lab.EndPostmasterAsync("pg01", UnixSignal.Interrupt);
        await lab.UntilReplacedAsync("pg01");
        using var file = SoftwareWatchdogFile.Open(SoftwareWatchdogFile.PathOf(lab.DataOf("pg01"), lab.Config.Agent.HandoffDirectory));

        // The previous agent has left a deadline in the future, at which the watchdog would kill a server that had started by then.
        const long NoDeadline = 0;
        var deadline = BootClock.NowNanoseconds + (long)(lab.Config.Leader.Ttl * 0.8).TotalNanoseconds;
        file.FreezeDeadline = NoDeadline;
        file.Deadline = deadline;

        await lab.StartAgentOfAsync("pg01");

        await Poll.UntilAsync("the server starts", () => File.Exists(Path.Combine(lab.DataOf("pg01"), "postmaster.pid")));
        Assert.Equal(NoDeadline, file.Deadline);
        await lab.WaitUntilLedAndSoundAsync();
    }

    [Theory]
    [InlineData(UnixSignal.Kill)]
    [InlineData(UnixSignal.Stop)]
    internal async Task A_new_agent_without_etcd_stops_the_primary_of_a_dead_or_frozen_watchdog(UnixSignal signal)
    {
        await using var lab = await PrivateLab.StartAsync();
        var postmaster = lab.Postmaster("pg01");
        using var file = SoftwareWatchdogFile.Open(SoftwareWatchdogFile.PathOf(lab.DataOf("pg01"), lab.Config.Agent.HandoffDirectory));
        var watchdog = file.Guard;

        // Without the agent of pg03, failsafe mode cannot continue the term.
        using (NodeFaults.Freeze(lab.Process(lab.EtcdName)))
        using (NodeFaults.Freeze(lab.Process("agent-pg03")))
        {
            await lab.KillAsync("agent-pg01");
            watchdog.Signal(signal);
            await lab.StartAgainAsync("agent-pg01");

            await Poll.UntilAsync("the agent has stopped the server", () => !postmaster.IsRunning);
            await Poll.UntilAsync("no other program can start it as a primary", () => new DeposedMark(lab.DataOf("pg01")).IsSet);
            watchdog.Signal(UnixSignal.Continue);
        }

        await lab.WaitUntilLedAndSoundAsync();
    }
}
