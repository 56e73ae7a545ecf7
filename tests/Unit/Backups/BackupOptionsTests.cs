using PgCluster.Engine.Configuration;

namespace PgCluster.Tests.Unit.Backups;

public sealed class BackupOptionsTests
{
    [Theory]
    [InlineData("--compress-level = 6", true)]
    [InlineData("repo2-retention-full=9", true)]
    [InlineData("repo2-azure-key=file:/etc/key", true)]
    [InlineData("repo2-azure-key=c2VjcmV0", false)]
    [InlineData("repo1-retention-archive=1", false)]
    [InlineData("Archive-Push-Queue-Max=1GB", false)]
    [InlineData("db-include=shop", false)]
    public void A_secret_in_the_configuration_and_an_option_that_loses_data_are_refused(string option, bool isAccepted) =>
        Assert.Equal(isAccepted, !new BackupConfig { Repository = "/backup", Options = [option] }.Check(ClusterManager.Native).Any());
}
