using System.Text.RegularExpressions;
using PgCluster.Engine.Operations;
using PgCluster.Tests.Unit.Architecture;

namespace PgCluster.Tests.Unit.Configuration;

/// <summary>The configuration examples in the documentation load unchanged.</summary>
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
    public void Every_documented_block_loads_alone_or_with_sample_nodes(string where, string toml)
    {
        var isWhole = toml.Contains("[[nodes]]", StringComparison.Ordinal) || toml.Contains("[patroni]", StringComparison.Ordinal);
        var config = ConfigTexts.Load(isWhole ? toml : ConfigTexts.ThreeNodes + toml).Config;

        Assert.True(config.Nodes.Count + config.Patroni.Urls.Count > 0, where);
    }

    [Fact]
    public void The_first_block_of_the_configuration_guide_is_a_complete_cluster()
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
