using PgCluster.Engine.Cluster;
using PgCluster.Engine.Configuration;
using PgCluster.Engine.Operations;
using PgCluster.Tests.Unit.Support;

namespace PgCluster.Tests.Unit.Pacemaker;

public sealed class PacemakerCheckupTests
{
    public static IEnumerable<ITheoryDataRow> Faults => new TheoryData<string, Func<ClusterView, ClusterView>, CheckStatus, string, string>
    {
        {
            "NoMoveLeft", v => v.Seen(p => p with { Moves = ["cli-prefer-msPostgresql"] }), CheckStatus.Failed, "cli-prefer-msPostgresql",
            "--resource msPostgresql"
        },
        {
            "OtherMoveLeft", v => v.Seen(p => p with { OtherMoves = [new CibConstraint("cli-prefer-vip", "vip")] }), CheckStatus.Warning,
            "cli-prefer-vip", "--resource vip"
        },
        {
            "StopsWithoutQuorum", v => v.Seen(p => p with { QuorumPolicy = "ignore" }), CheckStatus.Warning, "no-quorum-policy is ignore",
            "stop"
        },
        {
            "NoFailures",
            v => v.Seen(p => p with
            {
                Members =
                [
                    .. p.Members.Select(m => m.Name == "pg02"
                        ? m with
                        {
                            Failures = new Dictionary<string, int> { ["start"] = int.MaxValue },
                            Evidence = "STOP; no space is left"
                        }
                        : m)
                ]
            }),
            CheckStatus.Failed, "no space is left", "Repair-PgClusterNode"
        },
        { "OnePrimary", v => v.Down("pg01"), CheckStatus.Failed, "no node runs as a primary", "crm_mon" },
    };

    [Theory]
    [MemberData(nameof(Faults))]
    internal void Each_fault_is_reported_with_evidence_and_remedy(
        string name, Func<ClusterView, ClusterView> change, CheckStatus status, string evidence, string remedy)
    {
        Assert.DoesNotContain(Run(SamplePacemaker.Sound()), c => c.Name == name && c.Status != CheckStatus.Passed);

        var check = Assert.Single(Run(change(SamplePacemaker.Sound())), c => c.Name == name && c.Status != CheckStatus.Passed);
        Assert.Equal(status, check.Status);
        Assert.Contains(evidence, check.Evidence, StringComparison.Ordinal);
        Assert.Contains(remedy, check.Remedy, StringComparison.Ordinal);
    }

    private static IReadOnlyList<PreflightCheck> Run(ClusterView view) =>
        Checkup.Run(new CheckupFacts { Config = new ClusterConfig { Name = "test", Manager = ClusterManager.Pacemaker }, View = view });
}
