using System.Text.Json;
using System.Xml.Linq;

namespace PgCluster.Build;

/// <summary>The jobs of the xunit projects, which are executables.</summary>
/// <param name="environment">The variables for the tests. They are complete when the agent is compiled.</param>
sealed class XunitSuite(Repository repository, TestSelection selection, IReadOnlyDictionary<string, string> environment)
{
    // An interrupted run ends its tests and writes its report.
    static readonly TimeSpan ToReport = TimeSpan.FromSeconds(60);

    /// <summary>Null if no unit test is selected. The unit tests read the pages too, so they depend on every file.</summary>
    public TestJob? UnitJob()
    {
        var everywhere = selection.HasTour ? TestDepth.Quick : selection.IsProof ? selection.Depth : null;
        string[] filters =
        [
            .. everywhere is { } depth ? [$"/[{Traits(depth)}]"] : Array.Empty<string>(),
            .. selection.Areas.Where(area => TestAreas.HasUnitTests(repository.Path("tests"), area))
                .SelectMany(area => Filters("Unit", area, Traits(TestDepth.All))),
        ];
        return filters.Length == 0
            ? null
            : new("unit", TestAreas.Simulation, (output, token) => RunAsync("unit", "Unit", filters, selection.JobTimeout, output, token))
            {
                Sources = [""], NeedsAgent = false,
            };
    }

    /// <summary>One job for each area, and another for those of its tests that have the trait Lease=short.</summary>
    public async Task<IEnumerable<TestJob>> IntegrationJobsAsync(TextWriter log, CancellationToken cancellationToken)
    {
        var list = await Tool.ReadAsync(ProgramOf("Integration"), ["-noLogo", "-noColor", "-list", "full/json"], log, cancellationToken);
        return from test in JsonSerializer.Deserialize<ListedTest[]>(list.Split('\n')[0])!
               let area = test.Class.Split('.')[3]
               let runs = test.Traits?.GetValueOrDefault("Run") ?? []
               where selection.DepthOf(area) switch
               {
                   TestDepth.Quick => runs.Length == 0,
                   TestDepth.All => !runs.Contains("soak"),
                   TestDepth.Soak => runs.Contains("soak"),
                   _ => false,
               }
               group test by (area, isTimed: test.Traits?.ContainsKey("Lease") == true) into tests
               select IntegrationJob(tests.Key.area, tests.Key.isTimed);
    }

    TestJob IntegrationJob(string area, bool isTimed)
    {
        var name = isTimed ? $"{area}.{TestPart.ShortLeases.Name}" : area;
        var filters = Filters("Integration", area, $"{Traits(selection.DepthOf(area)!.Value)}&(Lease{(isTimed ? "=" : "!=")}short)");
        var isBackground = TestAreas.Simulated.Contains(area);
        var timeout = selection.JobTimeout * (isBackground ? 4 : 1);
        return new(name, area, (output, token) => RunAsync(name, "Integration", filters, timeout, output, token))
        {
            Sources = TestAreas.SourcesOf(repository.Path("tests"), area),
            IsAlone = isTimed,
            IsBackground = isBackground,
            Resource = TestAreas.ResourceOf(area),
            NeedsAgent = !TestAreas.WithoutAgent.Contains(area),
        };
    }

    static string Traits(TestDepth depth) => depth switch
    {
        TestDepth.Quick => "(Run!=all)&(Run!=soak)",
        TestDepth.All => "(Run!=soak)",
        _ => "(Run=soak)",
    };

    static string[] Filters(string project, string area, string traits) =>
        [.. TestAreas.Namespaces(project, area).Select(name => $"/*/{name}/[{traits}]")];

    string ProgramOf(string project) => Path.Combine(repository.Output(project), $"PgCluster.Tests.{project}.dll");

    async Task<SuiteResult> RunAsync(
        string name, string project, string[] filters, TimeSpan timeout, TextWriter output, CancellationToken cancellationToken)
    {
        var report = repository.TestResult(name + ".xml");
        File.Delete(report);
        string[] program = selection.Servers is { } servers
            ? [repository.Path("build", "servers.sh"), servers, "dotnet", ProgramOf(project)]
            : [ProgramOf(project)];
        string[] arguments =
        [
            // Without -preEnumerateTheories, the filters ignore the traits of a theory's rows.
            .. program[1..], "-noLogo", "-noColor", "-result-xml", report, "-preEnumerateTheories",

            // A job without neighbors has room for two clusters.
            "-parallelMode", name.EndsWith(TestPart.ShortLeases.Name, StringComparison.Ordinal) ? "collections" : "none",
            "-explicit", selection.Depth == TestDepth.Soak ? "on" : "off", .. filters.SelectMany(filter => (string[])["-filter", filter]),
        ];
        var exit = await Tool.RunAsync(program[0], arguments, output, timeout, cancellationToken, environment, ToReport);
        return (File.Exists(report) ? SuiteResult.FromXunit(name, XDocument.Load(report)) : new(name, 0, 0, 0)).WithExit(exit);
    }

    sealed record ListedTest(string Class, Dictionary<string, string[]>? Traits);
}
