namespace PgCluster.Tests.Integration.MajorUpgrade.UpgradeOutages;

/// <summary>Loses the host of the primary or of a standby, or etcd, during a major upgrade.</summary>
[Trait("Run", "soak")]
public sealed class UpgradeOutageTests(ITestOutputHelper output)
{
    [Theory]
    [InlineData("host", "link")]
    [InlineData("host", UpgradeInterruption.EveryStep)]
    [InlineData("standby", "stop link cutover")]
    [InlineData("etcd", "hold upgrade cutover")]
    public Task One_version_runs_afterwards_and_has_every_commit(string victim, string steps) =>
        UpgradeInterruption.VerifyAsync(victim, steps, output);
}
