using System.Text.RegularExpressions;
using PgCluster.Handoff;
using PgCluster.Switchover;
using PgCluster.Tests.Unit.Architecture;

namespace PgCluster.Tests.Unit.Switchover;

/// <summary>The C# blocks on the pages of the two libraries are files that this project compiles.</summary>
public sealed partial class LibraryExampleTests
{
    [Theory]
    [InlineData("dotnet-switchover.md", "Switchover/OrderWriter.cs", "Switchover/ReportWorker.cs")]
    [InlineData("dotnet-handoff.md", "Handoff/GreetingServer.cs")]
    public void Each_block_of_a_page_equals_its_file(string page, params string[] files) =>
        Assert.Equal(files.Select(file => Read($"tests/Unit/{file}")), Blocks(page));

    // This project can see the libraries' internals, so compiling an example does not show that a user can.
    [Theory]
    [InlineData("dotnet-switchover.md")]
    [InlineData("dotnet-handoff.md")]
    public void An_example_names_no_internal_type(string page)
    {
        Type[] libraries = [typeof(SwitchoverDataSource), typeof(ProcessHandoff), typeof(LibpqUri), typeof(PgClusterException)];
        var hidden = libraries.SelectMany(type => type.Assembly.GetTypes()).Where(type => type is { IsNested: false, IsPublic: false });
        var words = Blocks(page).SelectMany(block => Word().Matches(block)).Select(word => word.Value);

        Assert.Empty(hidden.Select(type => type.Name).Intersect(words));
    }

    static string Read(string path) => File.ReadAllText(SourceTree.PathOf(path)).ReplaceLineEndings("\n");

    static IEnumerable<string> Blocks(string page) =>
        Block().Matches(Read($"docs/reference/{page}")).Select(block => block.Groups[1].Value);

    [GeneratedRegex(@"^```(?:csharp|cs|c#)\n(.*?)^```$", RegexOptions.Multiline | RegexOptions.Singleline)]
    private static partial Regex Block();

    [GeneratedRegex(@"\w+")]
    private static partial Regex Word();
}
