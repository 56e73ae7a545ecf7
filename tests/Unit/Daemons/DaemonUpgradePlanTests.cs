using PgCluster.Engine.Configuration;
using PgCluster.Engine.Features.Daemons;
using PgCluster.Tests.Unit.Support;

namespace PgCluster.Tests.Unit.Daemons;

public sealed class DaemonUpgradePlanTests
{
    private static readonly string[] All = ["supervise-pg01", "supervise-pg03", "proxy-app", "supervise-pg02", "observe-far"];

    [Fact]
    public void All_dry_runs_precede_the_first_upgrade_and_the_agent_of_the_primary_is_last()
    {
        var plan = Assess(All.Select(n => Daemon(n)), new DaemonUpgradeRequest());

        Assert.Null(plan.Refusal);
        Assert.Equal(("upgrade", "observe-far,proxy-app,supervise-pg02,supervise-pg03,supervise-pg01"), (plan.Kind, plan.Node));
        Assert.Equal(
            [
                "lock ", "rehearse observe-far", "rehearse proxy-app", "rehearse supervise-pg02", "rehearse supervise-pg03",
                "rehearse supervise-pg01",
                "follow observe-far", "drain observe-far", "follow proxy-app", "drain proxy-app", "follow supervise-pg02",
                "drain supervise-pg02", "follow supervise-pg03", "drain supervise-pg03",
                "follow supervise-pg01", "drain supervise-pg01",
            ],
            plan.Steps.Select(s => $"{s.Name} {s.Node}"));
        Assert.DoesNotContain(plan.Steps, s => s.PointOfNoReturn || (s.Undo.Length > 0 && s.Name != "lock"));
    }

    [Fact]
    public void The_requested_drain_timeout_extends_the_drain_step()
    {
        var asked = Assess([Daemon("proxy-app")], new DaemonUpgradeRequest { DrainTimeout = TimeSpan.FromSeconds(90) });
        var configured = Assess([Daemon("proxy-app")], new DaemonUpgradeRequest());
        Assert.Equal(
            60, asked.Steps.Single(s => s.Name == "drain").BudgetSeconds - configured.Steps.Single(s => s.Name == "drain").BudgetSeconds);
    }

    [Fact]
    public void Only_the_requested_daemons_are_upgraded()
    {
        var plan = Assess(All.Select(n => Daemon(n)), new DaemonUpgradeRequest { Names = ["supervise-pg03", "proxy-app"] });
        Assert.Equal("proxy-app,supervise-pg03", plan.Node);
    }

    [Fact]
    public void A_name_without_a_running_daemon_is_refused()
    {
        var plan = Assess(
            [Daemon("proxy-app"), Daemon("supervise-pg01") with { State = DaemonState.Failed }],
            new DaemonUpgradeRequest { Names = ["proxy-app", "supervise-pg01"] });
        Assert.Equal(Reason.InvalidArgument, plan.Refusal?.Reason);
        Assert.Empty(plan.Steps);
    }

    [Fact]
    public void A_daemon_without_a_handoff_directory_is_refused()
    {
        var plan = Assess([Daemon("proxy-app"), Daemon("supervise-pg01") with { CanBeFollowed = false }], new DaemonUpgradeRequest());
        Assert.Equal(Reason.NotSupportedHere, plan.Refusal?.Reason);
        Assert.Contains(
            "agent.handoff_directory", plan.Checks.Single(c => c.Status == CheckStatus.Failed).Evidence, StringComparison.Ordinal);
        Assert.Empty(plan.Steps);
    }

    [Theory]
    [InlineData(DaemonState.Starting)]
    [InlineData(DaemonState.Draining)]
    public void A_daemon_that_is_already_being_upgraded_is_refused(DaemonState state)
    {
        var plan = Assess([Daemon("proxy-app"), Daemon("proxy-app") with { Pid = 7, State = state }], new DaemonUpgradeRequest());
        Assert.Equal(Reason.LockHeld, plan.Refusal?.Reason);
    }

    [Fact]
    public void Two_daemons_with_the_same_name_are_refused()
    {
        var plan = Assess([Daemon("proxy-app"), Daemon("proxy-app") with { Machine = "other" }], new DaemonUpgradeRequest());
        Assert.Contains(plan.Checks, c => c is { Name: "OneOfEach", Status: CheckStatus.Failed });
    }

    [Fact]
    public void An_unreachable_agent_is_a_warning_and_a_plan_without_daemons_has_no_steps()
    {
        var census = new DaemonList([], [new PgClusterException(Reason.AgentUnreachable, "the agent of pg02 does not answer")]);
        var plan = Plans.Of(SampleView.Sound(), census, new DaemonUpgradeRequest(), new ClusterConfig { Name = "demo" });
        Assert.Contains(plan.Checks, c => c is { Status: CheckStatus.Warning } && c.Evidence.Contains("pg02", StringComparison.Ordinal));
        Assert.Null(plan.Refusal);
        Assert.Empty(plan.Steps);
    }

    internal static ClusterDaemon Daemon(string name) => new()
    {
        Cluster = "demo",
        Name = name,
        Machine = "here",
        Pid = 100,
        State = DaemonState.Running,
        Version = "1.0",
        Program = "/usr/lib/pgcluster/pgcluster",
        StartedAt = DateTimeOffset.UnixEpoch,
        CanBeFollowed = true,
    };

    private static OperationPlan Assess(IEnumerable<ClusterDaemon> daemons, DaemonUpgradeRequest request) =>
        Plans.Of(
            SampleView.Sound(), new DaemonList([.. daemons.Select(d => new ObservedDaemon(d, "here:1"))], []), request,
            new ClusterConfig { Name = "demo" });
}
