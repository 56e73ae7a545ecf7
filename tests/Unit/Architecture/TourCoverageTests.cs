using System.Text.RegularExpressions;
using PgCluster.Build;

namespace PgCluster.Tests.Unit.Architecture;

public sealed partial class TourCoverageTests
{
    // These need hosts or a second version of PostgreSQL. The value is the part of --all that runs the cmdlet.
    private static readonly Dictionary<string, string> Remaining = new()
    {
        ["Complete-PgClusterUpgrade"] = "host-major-upgrade",
        ["Export-PgClusterCredential"] = "privileges",
        ["New-PgCluster"] = "hosts",
        ["Remove-PgCluster"] = "disasters",
        ["Repair-PgCluster"] = "disasters",
        ["Update-PgCluster"] = "host-upgrade",
        ["Update-PgClusterVersion"] = "host-major-upgrade",
    };

    [Fact]
    public void Every_cmdlet_is_in_the_tour_or_is_listed() => Assert.Equal(
        Remaining.Keys.Order(), CmdletsIn("module/PgCluster.psd1").Except(CmdletsIn("tests/Pester/Tour.Tests.ps1")).Order());

    [Fact]
    public void Each_listed_cmdlet_is_in_a_script_of_its_part()
    {
        var scripts = SourceTree.Files("tests/Pester", "*.ps1")
            .ToDictionary(file => file, file => File.ReadAllText(SourceTree.PathOf(file)));
        var byPart = SourceTree.Files("tests/Pester", "*.Tests.ps1").ToLookup(file =>
            TestPart.Of(TestAreas.OfPester(SourceTree.PathOf(file)).Area).Name);
        var inputs = new JobInputs(scripts);

        Assert.All(Remaining, cmdlet => Assert.Contains(cmdlet.Key, inputs.FilesOf([.. byPart[cmdlet.Value]]).SelectMany(CmdletsIn)));
    }

    private static IEnumerable<string> CmdletsIn(string file) => File.ReadLines(SourceTree.PathOf(file))
        .Where(line => !line.TrimStart().StartsWith('#')).SelectMany(line => Cmdlet().Matches(line)).Select(match => match.Value);

    [GeneratedRegex(@"\b[A-Z][a-z]+-Pg\w+")]
    private static partial Regex Cmdlet();
}
