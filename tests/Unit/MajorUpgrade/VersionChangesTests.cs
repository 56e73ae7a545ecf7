using PgCluster.Engine.Features.MajorUpgrade;

namespace PgCluster.Tests.Unit.MajorUpgrade;

public sealed class VersionChangesTests
{
    private static readonly UpgradeSurvey Prepared = new("postgres", new("UTF8", "C", "C", true, 16), [], [])
    {
        AuthenticationMethods = ["peer", "scram-sha-256"],
        ConfiguredSettings = new Dictionary<string, string> { ["jit"] = "off" },
    };

    private static readonly UpgradeSurvey Affected = Prepared with
    {
        AuthenticationMethods = ["radius"],
        NonstandardStrings = ["role legacy"],
        ConfiguredSettings = new Dictionary<string, string> { ["max_locks_per_transaction"] = "256" },
    };

    [Fact]
    public void What_19_rejects_fails_and_what_it_reads_differently_warns() => Assert.Equal(
        [CheckStatus.Failed, CheckStatus.Failed, CheckStatus.Warning, CheckStatus.Warning],
        VersionChanges.Check(Affected, 17, 19).Select(check => check.Status));

    [Theory]
    [InlineData(17, 18)]
    [InlineData(19, 20)]
    public void Only_an_upgrade_that_passes_19_is_affected(int from, int to) => Assert.Empty(VersionChanges.Check(Affected, from, to));

    [Fact]
    public void A_prepared_cluster_has_no_finding() => Assert.Empty(VersionChanges.Check(Prepared, 18, 19));

    [Fact]
    public void A_survey_without_the_facts_does_not_pass()
    {
        var checks = VersionChanges.Check(Prepared with { AuthenticationMethods = null }, 18, 19);

        Assert.Equal(CheckStatus.Failed, Assert.Single(checks).Status);
    }
}
