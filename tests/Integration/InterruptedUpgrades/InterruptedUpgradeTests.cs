using PgCluster.Tests.Integration.MajorUpgrade;

namespace PgCluster.Tests.Integration.InterruptedUpgrades;

/// <summary>Kills the client, or kills or reloads the primary's agent, during a major upgrade.</summary>
[Trait("Run", "all")]
public sealed class InterruptedUpgradeTests(ITestOutputHelper output)
{
    [Theory]
    [InlineData("client", UpgradeInterruption.EveryStep)]
    [InlineData("agent", UpgradeInterruption.EveryStep)]
    [InlineData("reload", "hold upgrade cutover")]
    public Task One_version_runs_afterwards_and_has_every_commit(string victim, string steps) =>
        UpgradeInterruption.VerifyAsync(victim, steps, output);
}
