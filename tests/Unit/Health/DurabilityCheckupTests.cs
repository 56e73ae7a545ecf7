using PgCluster.Engine.Cluster;
using PgCluster.Engine.Configuration;
using PgCluster.Engine.Managers.Native;
using PgCluster.Engine.Operations;
using PgCluster.Tests.Unit.Support;

namespace PgCluster.Tests.Unit.Health;

public sealed class DurabilityCheckupTests
{
    private static readonly ClusterView Unsafe = SampleView.Sound()
        .Server("pg03", s => s with { DurabilityGaps = [DurabilityGap.FsyncOff] });

    [Theory]
    [InlineData("ANY 1 (pg02, pg03)", CheckStatus.Failed)]
    [InlineData("", CheckStatus.Warning)]
    public void A_durability_gap_on_a_standby_fails_the_check_of_a_synchronous_cluster(string names, CheckStatus expected)
    {
        var check = Assert.Single(DurabilityCheckup.Run(Unsafe.Server("pg01", s => s with { SynchronousStandbyNames = names })));
        Assert.Equal(expected, check.Status);
        Assert.StartsWith("pg03: fsync = off", check.Evidence, StringComparison.Ordinal);
        Assert.StartsWith("set fsync = on", check.Remedy, StringComparison.Ordinal);
    }

    [Fact]
    public void Unknown_durability_gaps_are_a_warning() => Assert.Equal(
        CheckStatus.Warning,
        Assert.Single(DurabilityCheckup.Run(SampleView.Sound().Server("pg02", s => s with { DurabilityGaps = null }))).Status);

    [Theory]
    [InlineData("pg02", CheckStatus.Failed)] // stopped
    [InlineData("pg01", CheckStatus.Failed)] // the primary's own name
    [InlineData("barman", CheckStatus.Failed)]
    [InlineData("PG03", CheckStatus.Passed)]
    public void A_synchronous_standby_must_be_a_running_node(string name, CheckStatus expected)
    {
        var view = SampleView.Sound().Down("pg02").Server("pg01", s => s with { Standbys = [s.Standbys[0] with { Name = name }] });
        Assert.Equal(expected, Assert.Single(DurabilityCheckup.Run(view)).Status);
    }

    [Theory]
    [InlineData("pg02", CheckStatus.Passed)]
    [InlineData("pg03", CheckStatus.Warning)]
    public void A_failover_plan_reports_the_gaps_of_its_target(string target, CheckStatus expected)
    {
        var plan = NativeFailoverChecks.Assess(Unsafe, new FailoverRequest { Target = target }, new FailoverConfig());
        Assert.Equal(expected, plan.Checks.Single(c => c.Name == "CommitDurability").Status);
    }
}
