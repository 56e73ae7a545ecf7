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

    [Fact]
    public async Task A_file_that_is_deleted_during_a_read_is_whole_or_empty()
    {
        var file = Path.Combine(_directory.FullName, "mark");
        var writer = Task.Run(
            () =>
            {
                for (var round = 0; round < 2000; round++)
                {
                    DurableFile.Replace(file, "content", Mode, null, flush: false);
                    File.Delete(file);
                }
            },
            TestContext.Current.CancellationToken);
        HashSet<string> texts = [];
        while (!writer.IsCompleted)
        {
            texts.Add(DurableFile.ReadOrEmpty(file));
            texts.Add(DurableFile.ReadDistrusting(file, null));
        }

        await writer;
        Assert.Subset(new HashSet<string> { "", "content" }, texts);
    }

    [Fact]
    public void A_link_without_a_target_is_not_an_empty_file()
    {
        var link = File.CreateSymbolicLink(Path.Combine(_directory.FullName, "link"), "missing").FullName;
        Assert.Throws<FileNotFoundException>(() => DurableFile.ReadOrEmpty(link));
    }
}
