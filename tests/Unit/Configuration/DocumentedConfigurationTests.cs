using System.Text.RegularExpressions;
using PgCluster.Engine.Operations;
using PgCluster.Tests.Unit.Architecture;

namespace PgCluster.Tests.Unit.Configuration;

/// <summary>What the documentation shows of a configuration file can be used as it stands.</summary>
public sealed partial class DocumentedConfigurationTests
{
    public static TheoryData<string, string> Blocks
    {
        get
        {
            var all = new TheoryData<string, string>();
            foreach (var file in SourceTree.Files("docs", "*.md").Append("README.md"))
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
    public void Every_block_is_read_by_itself_or_beside_a_clusters_nodes(string where, string toml)
    {
        var isWhole = toml.Contains("[[nodes]]", StringComparison.Ordinal) || toml.Contains("[patroni]", StringComparison.Ordinal);
        var config = ConfigTexts.Load(isWhole ? toml : ConfigTexts.ThreeNodes + toml).Config;

        Assert.True(config.Nodes.Count + config.Patroni.Urls.Count > 0, where);
    }

    [Fact]
    public void The_operators_page_begins_with_a_whole_cluster()
    {
        var config =
            ConfigTexts.Load(Block().Match(File.ReadAllText(SourceTree.PathOf("docs/how-to/configure.md"))).Groups["toml"].Value).Config;

        Assert.Equal(["pg01", "pg02", "pg03"], config.Nodes.Select(n => n.Name));
        Assert.All(config.Nodes, n => Assert.NotEmpty(n.DataDirectory));
        Assert.Equal(4, config.Poolers.Count);
        Assert.DoesNotContain(AccessCheckup.Run(config, []), check => check.Status != CheckStatus.Passed);
    }

    [GeneratedRegex(@"^ *```toml\n(?<toml>.*?)^ *```$", RegexOptions.Multiline | RegexOptions.Singleline | RegexOptions.ExplicitCapture)]
    private static partial Regex Block();
}
