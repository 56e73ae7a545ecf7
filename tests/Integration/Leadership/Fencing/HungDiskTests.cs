using Npgsql;
using PgCluster.Tests.Integration.Fixtures;
using PgCluster.Tests.Integration.Labs;

namespace PgCluster.Tests.Integration.Leadership.Fencing;

[Trait("Run", "all")]
public sealed class HungDiskTests
{
    /// <summary>A process that writes to a frozen file system waits in the kernel, and does not exit even after SIGKILL.</summary>
    [Fact]
    [Trait("Guarantee", "hung-disk")]
    public async Task A_primary_whose_WAL_disk_hangs_is_replaced_without_a_lost_commit()
    {
        Assert.SkipUnless(OsAccount.IsRoot, "only root can mount");
        await using var lab = await PrivateLab.StartAsync();
        var (image, wal) = (Path.Combine(lab.Info.Path, "wal.img"), Path.Combine(lab.DataOf("pg02"), "pg_wal"));
        var disk = Directory.CreateDirectory(Path.Combine(lab.Info.Path, "disk")).FullName;
        await ProgramCache.RunAsync("/sbin/mkfs.ext4", "-q", image, "1G");
        await ProgramCache.RunAsync("mount", "-o", "loop", image, disk);
        try
        {
            await lab.PowerOffAsync("pg02");
            await ProgramCache.RunAsync("mv", wal, disk);
            File.CreateSymbolicLink(wal, Path.Combine(disk, "pg_wal"));
            await lab.PowerOnAsync("pg02");
            await lab.SettledNodesAsync();
            await lab.FailOverWhenReadyAsync("pg02");
            await lab.UntilAllSynchronousAsync();
            await using var meter = await lab.StartWritersAsync(2);

            await ProgramCache.RunAsync("/sbin/fsfreeze", "--freeze", disk);
            try
            {
                Assert.Equal(lab.PortOf(await lab.UntilReplacedAsync("pg02")), await WriteBesideHungSessionsAsync(lab));
            }
            finally
            {
                await ProgramCache.RunAsync("/sbin/fsfreeze", "--unfreeze", disk);
            }

            Assert.Equal(0, (await meter.StopAsync(ClusterLab.Token)).LostCommits);
        }
        finally
        {
            await ProgramCache.RunAsync("umount", "--lazy", disk);
        }
    }

    /// <summary>
    /// Shortly after the failover, the proxy closes the sessions that still wait for the old primary. PgBouncer before 1.24 then
    /// disconnects every client of the database, once.
    /// </summary>
    private static async Task<int> WriteBesideHungSessionsAsync(ClusterLab lab)
    {
        try
        {
            return await lab.WriteThroughAsync("app");
        }
        catch (PostgresException e) when (e.MessageText == "database removed")
        {
            return await lab.WriteThroughAsync("app");
        }
    }
}
