using PgCluster.Adapters.Postgres;
using PgCluster.Adapters.Process;

namespace PgCluster.Tests.Unit.Postgres;

public sealed class LinkedPathTests : IDisposable
{
    private readonly string _root = RealPath.Of(Directory.CreateTempSubdirectory().FullName);

    public LinkedPathTests()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "the agent runs only on Linux");
        Directory.CreateDirectory(In("disk/pg/data/conf.d"));
        Directory.CreateSymbolicLink(In("link"), "disk/pg");
        Directory.CreateSymbolicLink(In("dangling"), In("unmounted/pg"));
        Directory.CreateSymbolicLink(In("cycle"), "cycle");
    }

    public void Dispose() => Directory.Delete(_root, recursive: true);

    [Theory]
    [InlineData("link/data/", "disk/pg/data")]
    [InlineData("link/../pg", "disk/pg")]
    [InlineData("link/missing/data/", "disk/pg/missing/data")]
    [InlineData("dangling/data", "unmounted/pg/data")]
    [InlineData("cycle", "cycle")]
    public void Every_component_is_resolved(string path, string expected) => Assert.Equal(In(expected), RealPath.Of(In(path)));

    [Fact]
    public void A_missing_mount_is_detected_through_a_link()
    {
        File.WriteAllText(In("fstab"), $"UUID=1 {In("unmounted")} ext4 defaults 0 2");

        Assert.Equal(In("unmounted"), MountPoints.FindMissing(In("dangling/data"), In("fstab")));
    }

    [Theory]
    [InlineData("link/data", "disk/pg/data")]
    [InlineData("disk/pg/data", "link/data")]
    public void An_include_belongs_to_the_node_by_either_name_of_the_directory(string configured, string included)
    {
        File.WriteAllText(In("link/data/postgresql.conf"), $"include_dir '{In(included)}/conf.d'");
        File.WriteAllText(In("link/data/conf.d/own.conf"), "");

        Assert.Equal(["conf.d/own.conf", "postgresql.conf"], NodeFiles.Find(In(configured)));
    }

    private string In(string path) => Path.Combine(_root, path);
}
