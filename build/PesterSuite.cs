using System.Globalization;

namespace PgCluster.Build;

/// <summary>Runs the Pester files against the packed module, each in the same PowerShell and with a result of its own.</summary>
/// <param name="isBehind">True when it is not to slow down what runs beside it.</param>
sealed class PesterSuite(Repository repository, string? pwsh, TextWriter log, bool isBehind = false)
{
    /// <summary>All files there are.</summary>
    public IEnumerable<string> Files =>
        Directory.EnumerateFiles(repository.Path("tests", "Pester"), "*.Tests.ps1").Order(StringComparer.Ordinal);

    /// <summary>Runs files; null when there are none.</summary>
    /// <param name="name">What the result and its report are called.</param>
    /// <param name="files">Which of <see cref="Files"/>.</param>
    /// <param name="budget">After that it is ended, and the files that are done count.</param>
    /// <param name="cancellationToken">Ends it.</param>
    public async Task<SuiteResult?> RunAsync(string name, IReadOnlyList<string> files, TimeSpan budget, CancellationToken cancellationToken)
    {
        if (files.Count == 0)
        {
            return null;
        }

        log.WriteLine($"== {name}");
        if (pwsh is null)
        {
            return new SuiteResult(name, 0, 0, files.Count)
            {
                NotRun = [.. files.Select(f => new NotRun(Path.GetFileName(f), "there is no PowerShell 7.6 or newer"))]
            };
        }

        var report = repository.Path("artifacts", "test-results", name + ".json");
        Directory.CreateDirectory(Path.GetDirectoryName(report)!);
        File.Delete(report);
        var words = isBehind ? Tool.Behind(pwsh) : [pwsh];
        var exit = await Tool.RunAsync(
            words[0],
            [
                .. words[1..], "-NoLogo", "-NoProfile", "-NonInteractive", "-File", repository.Path("build", "Invoke-PesterSuite.ps1"),
                "-Pester", Repository.Pester, "-ModulePath", repository.ModulePath, "-Report", report, "-List",
                string.Join(Path.PathSeparator, files),
            ],
            log, budget, cancellationToken, new Dictionary<string, string> { ["DOTNET_TieredPGO"] = "0" });
        var result = File.Exists(report)
            ? SuiteResult.FromPester(name, await File.ReadAllLinesAsync(report, cancellationToken))
            : new SuiteResult(name, 0, 0, 0);
        return exit switch
        {
            null => result.And(string.Create(CultureInfo.InvariantCulture, $"did not finish within {budget.TotalMinutes:0.#} minutes")),
            not 0 when result.Failed == 0 =>
                result.And(string.Create(CultureInfo.InvariantCulture, $"ended with exit code {exit} although no test failed")),
            _ => result,
        };
    }
}
