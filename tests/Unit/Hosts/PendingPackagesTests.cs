using PgCluster.Engine.Features.MajorUpgrade;

namespace PgCluster.Tests.Unit.Hosts;

public sealed class PendingPackagesTests
{
    [Theory]
    [InlineData("NewPrograms", "pg01", CheckStatus.Warning)]
    [InlineData("BackupEngine", "pg01", CheckStatus.Warning)]
    [InlineData("NewExtensions", "pg01", CheckStatus.Warning)]
    [InlineData("NewPrograms", "pg02", CheckStatus.Failed)]
    [InlineData("UpgradeSpace", "pg01", CheckStatus.Failed)]
    public void A_failure_becomes_a_warning_only_if_the_pending_installation_fixes_it(string name, string node, CheckStatus status) =>
        Assert.Equal(status, PendingPackages.Excuse([new(name, CheckStatus.Failed, "missing") { Node = node }], ["pg01"]).Single().Status);
}
