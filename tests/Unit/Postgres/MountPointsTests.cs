using PgCluster.Adapters.Postgres;

namespace PgCluster.Tests.Unit.Postgres;

public sealed class MountPointsTests
{
    [Theory]
    [InlineData("UUID=1 /srv ext4 defaults 0 2", "/srv")]
    [InlineData("UUID=1\t/srv/pg\t\text4\tnofail,_netdev 0 2", "/srv/pg")]
    [InlineData("UUID=1 /srv/pg/my\\040data/ ext4 defaults", "/srv/pg/my\\040data")]
    [InlineData("UUID=1 /srv/pg/my ext4 defaults 0 2", null)]
    [InlineData("UUID=1 /srv ext4 noauto 0 2", null)]
    [InlineData("# UUID=1 /srv ext4 defaults 0 2", null)]
    [InlineData("UUID=1 / ext4 defaults 0 1\nUUID=2 none swap sw 0 0\n\nproc /proc proc defaults 0 0", null)]
    public void An_unmounted_file_system_from_fstab_is_detected(string plan, string? missing)
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "only Linux has such a table");
        var file = Path.GetTempFileName();
        try
        {
            File.WriteAllText(file, plan);
            Assert.Equal(missing, MountPoints.FindMissing("/srv/pg/my data", file));
            Assert.Null(MountPoints.FindMissing("/proc/1", file));
        }
        finally
        {
            File.Delete(file);
        }
    }
}
