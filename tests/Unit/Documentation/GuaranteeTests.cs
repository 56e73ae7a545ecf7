using System.Text.RegularExpressions;
using PgCluster.Tests.Unit.Architecture;

namespace PgCluster.Tests.Unit.Documentation;

public sealed partial class GuaranteeTests
{
    private const string Marked = "    [Trait(\"Guarantee\", \"crash\")]\n";

    [Fact]
    public void Every_row_names_a_test_that_runs_on_real_servers_in_the_full_run()
    {
        var named = Row().Matches(Read("docs/explanation/guarantees.md")).Select(row => row.Groups[1].Value.Trim(' ', '`'));
        var tested = SourceTree.Files("tests/Integration", "*.cs").Where(file => file.Split('/')[2] is not ("Simulation" or "PlantedBugs"))
            .Concat(SourceTree.Files("tests/Pester", "*.Tests.ps1")).Select(Read).SelectMany(GuaranteesOf);

        Assert.Equal(named.Order(), tested.Distinct().Order());
    }

    [Theory]
    [InlineData("    [Fact]\n" + Marked, true)]
    [InlineData("    [Fact(Explicit = true)]\n" + Marked, false)]
    [InlineData("    [Trait(\"Run\", \"soak\")]\n" + Marked, false)]
    [InlineData("[Trait(\"Run\", \"soak\")]\nclass A\n{\n\n" + Marked, false)]
    [InlineData("Describe a -Tag Soak {\n\n    It b -Tag Guarantee=crash {\n}", false)]
    [InlineData("Describe a -Tag Soak {\n}\nDescribe c {\n\n    It b -Tag Guarantee=crash {\n}", true)]
    public void A_test_outside_the_full_run_does_not_count(string source, bool counts) => Assert.Equal(counts, GuaranteesOf(source).Any());

    private static IEnumerable<string> GuaranteesOf(string source) =>
        from type in source.Split("\n}\n")
        where !type.Split('\n').Any(line => line is ['[' or 'D', ..] && Excluded().IsMatch(line))
        from test in type.Split("\n\n")
        from trait in Trait().Matches(test)
        where !Excluded().IsMatch(test)
        select trait.Groups[1].Value;

    private static string Read(string file) => File.ReadAllText(SourceTree.PathOf(file)).ReplaceLineEndings("\n");

    // The last cell of each row that is neither a heading nor a rule.
    [GeneratedRegex(@"^\| .*\|([^|\n]*)\|$(?!\n\|-)", RegexOptions.Multiline)]
    private static partial Regex Row();

    [GeneratedRegex("Guarantee(?:\", \"|=)([a-z-]+)")]
    private static partial Regex Trait();

    [GeneratedRegex(@"\b([Ss]oak\b|(Explicit|Skip) =)")]
    private static partial Regex Excluded();
}
