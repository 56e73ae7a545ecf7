using System.Text.RegularExpressions;
using PgCluster.Adapters.Toml;
using PgCluster.Engine.Operations;
using PgCluster.Hosts;
using PgCluster.Tests.Unit.Architecture;

namespace PgCluster.Tests.Unit.Configuration;

/// <summary>The configuration examples in the documentation load unchanged.</summary>
public sealed partial class DocumentedConfigurationTests
{
    private const string PreparedFilePage = "docs/how-to/prepared-file.md";

    public static TheoryData<string, string> Blocks
    {
        get
        {
            var all = new TheoryData<string, string>();
            foreach (var file in SourceTree.Files("docs", "*.md").Append("README.md").Except([PreparedFilePage]))
            {
                foreach (var (i, block) in Block().Matches(File.ReadAllText(SourceTree.PathOf(file))).Index())
                {
                    all.Add($"{file}, block {i + 1}", block.Groups["toml"].Value);
                }
            }

            return all;
        }
    }

    [Theory]
    [MemberData(nameof(Blocks))]
    public void Every_documented_block_loads_alone_or_with_sample_nodes(string where, string toml)
    {
        var isWhole = toml.Contains("[[nodes]]", StringComparison.Ordinal) || toml.Contains("[patroni]", StringComparison.Ordinal);
        var config = ConfigTexts.Load(isWhole ? toml : ConfigTexts.ThreeNodes + toml).Config;

        Assert.True(config.Nodes.Count + config.Patroni.Urls.Count > 0, where);
    }

    [Fact]
    public void The_example_of_a_configuration_file_is_a_complete_cluster()
    {
        var config = ConfigTexts.Load(File.ReadAllText(SourceTree.PathOf("examples/cluster.toml"))).Config;

        Assert.Equal(["pg01", "pg02", "pg03"], config.Nodes.Select(n => n.Name));
        Assert.All(config.Nodes, n => Assert.NotEmpty(n.DataDirectory));
        Assert.Equal(4, config.Poolers.Count);
        Assert.DoesNotContain(AccessCheckup.Run(config, []), check => check.Status != CheckStatus.Passed);
    }

    [Fact]
    public void The_prepared_file_of_the_guide_describes_a_cluster_that_can_be_created()
    {
        var toml = Block().Match(File.ReadAllText(SourceTree.PathOf(PreparedFilePage))).Groups["toml"].Value;
        var folder = new ClusterFolder(Path.Combine(Path.GetTempPath(), $"pgcluster-{Guid.NewGuid():n}"), TimeProvider.System);

        var setup = new PreparedSetup(new("shop.toml", TomlReader.Parse(toml, "shop.toml")), folder);

        Assert.Empty(setup.Checks);
        Assert.Equal(["/srv/data/shop", "/srv/wal/shop"], setup.DirectoriesOf("pg03"));
    }

    [GeneratedRegex(@"^ *```toml\n(?<toml>.*?)^ *```$", RegexOptions.Multiline | RegexOptions.Singleline | RegexOptions.ExplicitCapture)]
    private static partial Regex Block();
}
