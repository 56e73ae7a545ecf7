using PgCluster.Engine.Features.Maintenance;
using PgCluster.Engine.Operations;
using PgCluster.Tests.Unit.Support;

namespace PgCluster.Tests.Unit.Pacemaker;

/// <summary>The preconditions of a repair under Pacemaker, which stops and restarts the server.</summary>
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
    internal void A_repair_is_refused_when_Pacemaker_would_not_stop_and_start_the_server(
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
    public void A_stopped_node_can_be_repaired_and_in_a_native_cluster_even_while_out_of_service()
    {
        Assert.Null(RepairChecks.BeforeInspection(SamplePacemaker.Sound().Down("pg03"), new RepairRequest { Node = "pg03" }));
        Assert.Null(RepairChecks.BeforeInspection(
            SampleView.Sound().Down("pg03").With("pg03", n => n with { Suspended = "ann@db" }), new RepairRequest { Node = "pg03" }));
    }
}
