using PgCluster.Engine.Cluster;
using PgCluster.Engine.Configuration;
using PgCluster.Engine.Operations;
using PgCluster.Tests.Unit.Support;

namespace PgCluster.Tests.Unit.Maintenance.Restart;

public sealed class RestartPlanTests
{
    private static readonly FailoverConfig Options = new();

    [Fact]
    public void Nodes_restart_in_sequence_and_poolers_are_paused_for_the_primary()
    {
        var plan = Assess(SampleView.Sound(), new RestartRequest());

        Assert.Null(plan.Refusal);
        Assert.Equal(("restart", "pg02,pg03,pg01", "pg01"), (plan.Kind, plan.Node, plan.From));
        Assert.Equal(
            [
                "lock ", "recheck ", "restart pg02", "stream pg02", "restart pg03", "stream pg03", "wait app", "checkpoint pg01",
                "pause app", "restart pg01", "resume app", "stream pg02,pg03"
            ],
            plan.Steps.Select(s => $"{s.Name} {s.Node}"));
        Assert.Equal(Enumerable.Range(1, 12), plan.Steps.Select(s => s.Number));
        Assert.NotEmpty(plan.Steps.Single(s => s.Name == "pause").Undo);
        Assert.DoesNotContain(plan.Steps, s => s.PointOfNoReturn);
    }

    [Fact]
    public void Restarting_only_standbys_needs_no_pause()
    {
        // A paused pooler does not prevent the restart of a standby.
        var view = SampleView.Sound();
        view = view with { Poolers = [.. view.Poolers.Select(p => p with { Pooler = p.Pooler with { State = PoolerState.Paused } })] };

        var plan = Assess(view, new RestartRequest { Nodes = ["pg03"] });

        Assert.Null(plan.Refusal);
        Assert.Equal(["lock", "recheck", "restart", "stream"], plan.Steps.Select(s => s.Name));
    }

    [Fact]
    public void The_primary_restarts_first_when_a_hot_standby_limit_is_lowered()
    {
        var view = SampleView.Sound();
        foreach (var name in (string[])["pg01", "pg02", "pg03"])
        {
            view = view.Server(name, s => s with
            {
                HotStandbyLimits = new Dictionary<string, long> { ["max_connections"] = 100 },
                PendingSettings = [new PendingSetting("max_connections", "100", "50")],
            });
        }

        var plan = Assess(view, new RestartRequest());

        Assert.Equal("pg01,pg02,pg03", plan.Node);
        Assert.Equal(
            [
                "wait app", "checkpoint pg01", "pause app", "restart pg01", "resume app", "stream pg02,pg03", "restart pg02", "stream pg02",
                "restart pg03", "stream pg03"
            ],
            plan.Steps.Skip(2).Select(s => $"{s.Name} {s.Node}"));
    }

    [Theory]
    [InlineData(null, "pg03")]
    [InlineData("pg02", null)]
    [InlineData("pg03", "pg03")]
    public void PendingOnly_restarts_only_nodes_with_pending_settings(string? asked, string? restarted)
    {
        var view = SampleView.Sound().With("pg03", n => n with { PendingSettings = ["shared_buffers: 16384 -> 32768"] });

        var plan = Assess(view, new RestartRequest { Nodes = asked is null ? null : [asked], PendingOnly = true });

        Assert.Null(plan.Refusal);
        Assert.Equal((restarted, restarted is null), (plan.Node, plan.Steps.Count == 0));
    }

    [Fact]
    public void Unknown_pending_settings_are_a_warning()
    {
        var plan = Assess(SampleView.Sound().Down("pg03"), new RestartRequest { PendingOnly = true });

        Assert.Equal(["PendingKnown"], plan.Checks.Where(c => c.Status == CheckStatus.Warning).Select(c => c.Name));
    }

    public static IEnumerable<ITheoryDataRow> Refusals => new TheoryData<string, Func<ClusterView, ClusterView>, string[]?, Reason, string>
    {
        { "unknown", v => v, ["pg09"], Reason.NodeNotFound, "pg09" },
        { "silent", v => v.Silent("pg03"), ["pg03"], Reason.AgentUnreachable, "connection refused" },
        { "down", v => v.Down("pg03"), ["pg03"], Reason.PostgresUnavailable, "pg03 is Stopped" },
        { "no primary", v => v.Down("pg01"), ["pg03"], Reason.NoPrimary, "no node runs" },
        { "no leader", v => v with { Leader = null }, ["pg03"], Reason.NoPrimary, "no node holds" },
        {
            "archiver", v => v.Server("pg01", s => s with { ArchiverFailing = true }), ["pg01"], Reason.PreflightFailed,
            "archive_command failed"
        },
        {
            "pooler",
            v => v with
            {
                Poolers =
                    [.. v.Poolers.Select(p => p with { Pooler = p.Pooler with { State = PoolerState.Unreachable, Evidence = "refused" } })]
            },
            null, Reason.PoolerUnreachable, "pooler app does not respond"
        },
        {
            "order",
            v => v.Server("pg01", s => s with { HotStandbyLimits = Senders, PendingSettings = [new("max_wal_senders", "10", "20")] })
                .Server("pg02", s => s with { HotStandbyLimits = Senders }),
            null, Reason.PreflightFailed, "pg02 would stop replaying WAL, because it would have max_wal_senders = 10"
        },
    };

    private static Dictionary<string, long> Senders => new() { ["max_wal_senders"] = 10 };

    [Theory]
    [MemberData(nameof(Refusals))]
    internal void A_failed_check_refuses_the_plan_with_its_reason_and_evidence(
        string what, Func<ClusterView, ClusterView> change, string[]? nodes, Reason reason, string evidence)
    {
        var plan = Assess(change(SampleView.Sound()), new RestartRequest { Nodes = nodes });

        var refusal = plan.Refusal;
        Assert.True(refusal is not null, what);
        Assert.Equal(reason, refusal!.Reason);
        Assert.Contains(evidence, refusal.Message, StringComparison.Ordinal);
        Assert.DoesNotContain("-Force", refusal.Message, StringComparison.Ordinal);
        Assert.Empty(plan.Steps);
    }

    [Theory]
    [InlineData("ANY 1 (pg02, pg03)", 0)]
    [InlineData("ANY 2 (pg02, pg03)", 2)]
    [InlineData("", 0)]
    public void A_restart_that_would_block_commits_is_a_warning(string policy, int warnings)
    {
        var plan = Assess(SampleView.Sound().Server("pg01", s => s with { SynchronousStandbyNames = policy }), new RestartRequest());

        Assert.Equal(warnings, plan.Checks.Count(c => c is { Name: "Synchronous", Status: CheckStatus.Warning }));
    }

    [Theory]
    [InlineData(true, true, "run Suspend-PgClusterNode pg02 first")]
    [InlineData(false, true, "add pg03 to synchronous_standby_names")]
    [InlineData(true, false, "restore another synchronous standby")]
    public void The_remedy_for_blocked_commits_uses_a_healthy_standby(bool isManaged, bool isOtherHealthy, string remedy)
    {
        var view = SampleView.Sound().Server("pg01", s => s with { SynchronousStandbyNames = "FIRST 1 (pg02)" })
            .With("pg02", n => n with { SyncState = SyncState.Sync }).With("pg03", n => n with { SyncState = SyncState.Async })
            with { SynchronousMode = isManaged ? SynchronousMode.Availability : SynchronousMode.Manual };

        var plan = Assess(isOtherHealthy ? view : view.Down("pg03"), new RestartRequest { Nodes = ["pg02"] });

        Assert.Contains(remedy, plan.Checks.Single(c => c.Name == "Synchronous").Remedy, StringComparison.Ordinal);
    }

    private static OperationPlan Assess(ClusterView view, RestartRequest request) => Plans.Of(view, request, Options);
}
