using PgCluster.Engine.Configuration;
using PgCluster.Engine.Features.MajorUpgrade;

namespace PgCluster.Tests.Unit.MajorUpgrade;

public sealed class UpgradeArchiveTests
{
    [Theory]
    [InlineData(true, "/etc/pgbackrest.conf", false, false)]
    [InlineData(true, "/etc/pgbackrest.conf", true, true)]
    [InlineData(true, "", false, true)]
    [InlineData(false, "/etc/pgbackrest.conf", false, true)]
    public void An_own_archive_command_is_reported_unless_the_leader_upgrades_its_stanza(
        bool callsPgBackRest, string configFile, bool isReadOnly, bool isReported)
    {
        var survey = new UpgradeSurvey("postgres", null!, [], [])
        {
            SuperuserCanLogIn = true, HasUnversionedArchive = true, ArchivesToStanza = callsPgBackRest,
        };
        var backup = new BackupConfig { ConfigFile = configFile, ReadOnly = isReadOnly };

        var checks = UpgradeDataChecks.Run(survey, from: 17, timeline: 2, backup);

        Assert.Equal(isReported, checks.Any(check => check.Name == "UpgradeArchive"));
    }
}
