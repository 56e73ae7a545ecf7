namespace PgCluster.Tests.Integration.Fixtures;

/// <summary>A file system in memory, whose size a test changes.</summary>
internal sealed class SmallDisk : IAsyncDisposable
{
    private SmallDisk()
    {
    }

    internal string Path { get; } = Directory.CreateTempSubdirectory("disk-").FullName;

    internal long Used => new DriveInfo(Path).TotalSize - new DriveInfo(Path).TotalFreeSpace;

    internal static async Task<SmallDisk> MountAsync()
    {
        Assert.SkipUnless(OsAccount.IsRoot, "only root can mount");
        var disk = new SmallDisk();
        await RunAsync("mount", "-t", "tmpfs", "-o", "size=4g,mode=755", "tmpfs", disk.Path);
        OsAccount.Find("postgres")?.Own(disk.Path);
        return disk;
    }

    internal Task LeaveFreeAsync(long bytes) => RunAsync("mount", "-o", $"remount,size={Used + bytes}", Path);

    public async ValueTask DisposeAsync()
    {
        await RunAsync("umount", "--lazy", Path);
        Directory.Delete(Path);
    }

    private static Task<string> RunAsync(string program, params string[] arguments) => ProgramRunner.RunCheckedAsync(
        new ProgramCommand(program, arguments), Reason.PlaygroundFailed, TimeSpan.FromMinutes(1), TimeProvider.System, default);
}
