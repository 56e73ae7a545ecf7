using PgCluster.Adapters.Sites;
using PgCluster.Engine.Features.Sites;

namespace PgCluster.Tests.Unit.Sites;

public sealed class SiteFilesTests : IDisposable
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory();

    private SiteFiles Files => new("shop", folder: _folder.FullName);

    [Theory]
    [InlineData(1, "https://b1:2379")]
    [InlineData(2, "https://a1:2379")]
    [InlineData(3, "https://a1:2379")]
    public void A_remembered_etcd_overrides_only_an_older_one(int configured, string endpoint)
    {
        var config = SiteSamples.ClusterOf("a1 b1");
        Files.Write(new StoreLocation(2, ["https://b1:2379"]));

        Assert.Equal([endpoint], Files.Apply(config with { Etcd = config.Etcd with { Epoch = configured } }).Etcd.Endpoints);
    }

    [Fact]
    public void A_damaged_file_does_not_pass_for_the_first_etcd()
    {
        File.WriteAllText(Files.LocationFile, "{");

        Assert.Equal(Files.LocationFile, Assert.Throws<PgClusterException>(() => Files.Apply(SiteSamples.ClusterOf("a1 b1"))).Target);
    }

    public void Dispose() => _folder.Delete(recursive: true);
}
