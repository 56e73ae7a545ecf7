using PgCluster.Engine.Features.Maintenance;
using PgCluster.Engine.Operations;
using PgCluster.Tests.Unit.Support;

namespace PgCluster.Tests.Unit.Pacemaker;

/// <summary>What a repair needs of Pacemaker, which stops the server and starts it again.</summary>
public sealed class PacemakerRepairTests
{
    public static IEnumerable<ITheoryDataRow> Refusals => new TheoryData<string, Func<ClusterView, ClusterView>, string, string>
    {
        { "maintenance", v => v.Seen(p => p with { InMaintenance = true }), "maintenance mode", "Resume-PgCluster" },
        {
            "out of service", v => v.With("pg03", n => n with { Suspended = "ann@db, patching" }), "ann@db, patching",
            "Resume-PgClusterNode pg03"
        },
        {
            "in standby",
            v => v.Seen(p => p with { Members = [.. p.Members.Select(m => m.Name == "pg03" ? m with { InStandby = true } : m)] }),
            "standby mode", "--name standby --delete"
        },
    };

    [Theory]
    [MemberData(nameof(Refusals))]
    internal void Where_Pacemaker_would_not_do_its_part_no_repair_begins(
        string what, Func<ClusterView, ClusterView> change, string evidence, string remedy)
    {
        foreach (var method in new[] { RepairMethod.Auto, RepairMethod.Follow, RepairMethod.Clone })
        {
            var plan = RepairChecks.BeforeInspection(
                change(SamplePacemaker.Sound().Down("pg03")), new RepairRequest { Node = "pg03", Method = method });

            Assert.True(plan is not null, what);
            Assert.Empty(plan.Operation.Steps);
            Assert.Equal(Reason.PreflightFailed, plan.Operation.Refusal!.Reason);
            Assert.Contains(plan.Operation.Checks, c => c.Status == CheckStatus.Failed
                && c.Evidence.Contains(evidence, StringComparison.Ordinal) && c.Remedy.Contains(remedy, StringComparison.Ordinal));
        }
    }

    [Fact]
    public void A_node_that_is_down_is_repaired_and_one_of_the_agents_own_clusters_also_out_of_service()
    {
        Assert.Null(RepairChecks.BeforeInspection(SamplePacemaker.Sound().Down("pg03"), new RepairRequest { Node = "pg03" }));
        Assert.Null(RepairChecks.BeforeInspection(
            SampleView.Sound().Down("pg03").With("pg03", n => n with { Suspended = "ann@db" }), new RepairRequest { Node = "pg03" }));
    }
}
