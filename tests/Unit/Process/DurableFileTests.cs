using PgCluster.Adapters.Process;

namespace PgCluster.Tests.Unit.Process;

public sealed class DurableFileTests : IDisposable
{
    private const UnixFileMode Mode = UnixFileMode.UserRead | UnixFileMode.UserWrite;

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory();

    public void Dispose() => _directory.Delete(recursive: true);

    [Fact]
    public void Exchange_returns_the_content_that_it_replaced()
    {
        var file = Path.Combine(_directory.FullName, "settings");
        Assert.Equal("", DurableFile.Exchange(file, "a = 1\n", Mode, null, flush: true));
        File.WriteAllText(file, "a = 2\n");
        Assert.Equal("a = 2\n", DurableFile.Exchange(file, "a = 3\n", Mode, null, flush: true));
        Assert.Equal("a = 3\n", File.ReadAllText(file));
        Assert.Equal([file], Directory.GetFiles(_directory.FullName));
    }
}
