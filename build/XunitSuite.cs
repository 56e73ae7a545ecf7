using System.Globalization;
using System.Xml.Linq;

namespace PgCluster.Build;

/// <summary>Runs a test project, which is an executable, and reads its report.</summary>
/// <param name="isBehind">True when it is not to slow down what runs beside it.</param>
sealed class XunitSuite(Repository repository, TextWriter log, bool isBehind = false)
{
    // A run that is told to stop ends its tests and writes its report.
    static readonly TimeSpan ToReport = TimeSpan.FromSeconds(60);

    /// <summary>Runs the selected tests.</summary>
    /// <param name="name">What the result and its report are called.</param>
    /// <param name="project">Folder below tests/.</param>
    /// <param name="selection">Which tests.</param>
    /// <param name="budget">After that the run is stopped, and what it has done by then counts.</param>
    /// <param name="environment">Variables for the tests.</param>
    /// <param name="cancellationToken">Ends it.</param>
    public async Task<SuiteResult?> RunAsync(
        string name, string project, TestSelection selection, TimeSpan budget, IReadOnlyDictionary<string, string> environment,
        CancellationToken cancellationToken)
    {
        if (selection.ForXunit(project, repository) is not { } filters)
        {
            return null;
        }

        log.WriteLine($"== {name}");
        var report = repository.Path("artifacts", "test-results", name + ".xml");
        Directory.CreateDirectory(Path.GetDirectoryName(report)!);
        File.Delete(report);
        var program = Path.Combine(repository.Output(project), $"PgCluster.Tests.{project}.dll");
        string[] arguments = ["-noLogo", "-noColor", "-result-xml", report, .. filters];
        string[] words = selection.Servers is { } servers ? [repository.Path("build", "servers.sh"), servers, "dotnet", program]
            : isBehind ? Tool.Behind(program)
            : [program];
        var exit = await Tool.RunAsync(words[0], [.. words[1..], .. arguments], log, budget, cancellationToken, environment, ToReport);
        var late = string.Create(CultureInfo.InvariantCulture, $"did not finish within {budget.TotalMinutes:0.#} minutes");
        if (!File.Exists(report))
        {
            return SuiteResult.Broken(
                name,
                exit is null ? late : string.Create(CultureInfo.InvariantCulture, $"ended with exit code {exit} and without a report"));
        }

        var result = SuiteResult.FromXunit(name, XDocument.Load(report));
        return exit is null ? result.And(late)
            : exit != 0 && result.Failed == 0
                ? result.And(string.Create(CultureInfo.InvariantCulture, $"ended with exit code {exit} although no test failed"))
            : result;
    }
}
