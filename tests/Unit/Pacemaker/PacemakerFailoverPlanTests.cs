using PgCluster.Engine.Cluster;
using PgCluster.Engine.Configuration;
using PgCluster.Engine.Operations;
using PgCluster.Tests.Unit.Support;

namespace PgCluster.Tests.Unit.Pacemaker;

public sealed class PacemakerFailoverPlanTests
{
    [Fact]
    public void The_plan_for_a_healthy_cluster_targets_the_standby_that_Pacemaker_may_promote()
    {
        var plan = Assess(SamplePacemaker.Sound());

        Assert.Null(plan.Refusal);
        Assert.Equal(("pg01", "pg03", false), (plan.From, plan.To, plan.Forced));
        Assert.Equal(
            ["lock", "recheck", "wait", "checkpoint", "pause", "move", "promote", "repoint", "resume", "publish", "clear", "settle"],
            plan.Steps.Select(s => s.Name));
        Assert.Equal(["promote"], plan.Steps.Where(s => s.PointOfNoReturn).Select(s => s.Name));
        Assert.Equal("pg01,pg02", plan.Steps[^1].Node);
        Assert.All(plan.Steps.Where(s => s.Name is "lock" or "pause" or "move"), s => Assert.NotEmpty(s.Undo));
    }

    [Fact]
    public void The_plan_does_not_wait_for_an_offline_node()
    {
        var plan = Assess(SamplePacemaker.Sound()
            .Seen(p => p with { Members = [.. p.Members.Select(m => m.Name == "pg02" ? m with { IsOnline = false } : m)] }));

        Assert.Equal("pg01", plan.Steps[^1].Node);
    }

    [Fact]
    public void Only_the_synchronous_standby_of_Pacemaker_is_a_valid_target()
    {
        var refused = Assess(SamplePacemaker.Sound(), new FailoverRequest { Target = "pg02" });

        Assert.Equal(Reason.TargetNotEligible, refused.Refusal!.Reason);
        Assert.Contains(
            "is not Pacemaker's synchronous standby: HS:potential", refused.Refusal!.Message, StringComparison.Ordinal);
        Assert.Equal(Reason.NodeNotFound, Assess(SamplePacemaker.Sound(), new FailoverRequest { Target = "pg09" }).Refusal!.Reason);
    }

    public static IEnumerable<ITheoryDataRow> Refusals => new TheoryData<string, Func<ClusterView, ClusterView>, Reason, string>
    {
        { "no Pacemaker", v => v.Seen(p => p with { Error = "cibadmin failed" }), Reason.PacemakerUnavailable, "pg01: cibadmin failed" },
        { "maintenance", v => v.Seen(p => p with { InMaintenance = true }), Reason.PreflightFailed, "maintenance mode" },
        {
            "a constraint is left", v => v.Seen(p => p with { Moves = ["cli-prefer-msPostgresql"] }), Reason.PreflightFailed,
            "cli-prefer-msPostgresql"
        },
        {
            "another primary there", v => v.Seen(p => p with { Primary = "pg02" }), Reason.PreflightFailed,
            "Pacemaker reports pg02 as the primary, but pg01 runs as one"
        },
        {
            "the target has failed",
            v => v.Seen(p => p with
            {
                Members =
                [
                    .. p.Members.Select(
                        m => m.Name == "pg03" ? m with { Failures = new Dictionary<string, int> { ["start"] = int.MaxValue } } : m)
                ]
            }),
            Reason.PreflightFailed, "start until Pacemaker gave up"
        },
        { "nobody runs", v => v.Down("pg01"), Reason.NoPrimary, "no node runs as a primary" },
        {
            "nobody is synchronous",
            v => v.Seen(p => p with { Members = [.. p.Members.Select(m => m with { SyncState = SyncState.Async })] }),
            Reason.NoEligibleCandidate, "HS:sync"
        },
        { "an agent is silent", v => v.Silent("pg02"), Reason.AgentUnreachable, "pg02" },
    };

    [Fact]
    public void A_leftover_constraint_of_another_resource_is_a_warning_with_a_remedy()
    {
        var plan = Assess(
            SamplePacemaker.Sound().Seen(p => p with { OtherMoves = [new CibConstraint("cli-ban-PgBouncerVIP-on-pg01", "PgBouncerVIP")] }));

        Assert.NotEmpty(plan.Steps);
        var left = plan.Checks.Single(c => c.Evidence.Contains("PgBouncerVIP", StringComparison.Ordinal));
        Assert.Equal(CheckStatus.Warning, left.Status);
        Assert.Contains("crm_resource --clear --resource PgBouncerVIP", left.Remedy, StringComparison.Ordinal);
    }

    [Theory]
    [MemberData(nameof(Refusals))]
    internal void A_failed_check_refuses_the_plan_with_its_reason_and_evidence(
        string what, Func<ClusterView, ClusterView> change, Reason reason, string evidence)
    {
        var assessment = Assess(change(SamplePacemaker.Sound()));

        Assert.True(assessment.Steps.Count == 0, what);
        Assert.Contains(
            assessment.Checks,
            c => c.Status == CheckStatus.Failed && c.Reason == reason && c.Evidence.Contains(evidence, StringComparison.Ordinal));
    }

    private static OperationPlan Assess(ClusterView view, FailoverRequest? request = null) =>
        Plans.Of(view, request ?? new FailoverRequest(), new FailoverConfig());
}
