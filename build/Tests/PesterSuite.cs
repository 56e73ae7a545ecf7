namespace PgCluster.Build;

/// <summary>The jobs of tests/Pester. Each file runs in a new PowerShell, against the packed module.</summary>
sealed class PesterSuite(Repository repository, TestSelection selection, string? pwsh)
{
    const string SoakTag = "Soak";

    public IEnumerable<TestJob> Jobs() =>
        from file in Directory.EnumerateFiles(repository.Path("tests", "Pester"), "*.Tests.ps1").Order(StringComparer.Ordinal)
        let area = TestAreas.OfPester(file).Area
        let name = Path.GetFileNameWithoutExtension(file)
        where (selection.HasTour && area == TestAreas.Tour) || selection.DepthOf(area) switch
        {
            TestDepth.Quick => TestAreas.OfPester(file).IsQuick,
            TestDepth.All => File.ReadLines(file).Any(line => line.Contains("Describe ", StringComparison.Ordinal) && !HasSoakTag(line)),
            TestDepth.Soak => File.ReadLines(file).Any(HasSoakTag),
            _ => false,
        }
        select new TestJob(name, area, (output, token) => RunAsync(name, file, output, token))
        {
            Sources = [$"tests/Pester/{Path.GetFileName(file)}"],
            Resource = TestAreas.ResourceOf(name),
            IsAlone = area == TestAreas.Sites,
            NeedsAgent = !TestAreas.IsWithoutAgent(file),
            ShowsOutput = selection.IsOnlyTour,
        };

    static bool HasSoakTag(string line) => line.Contains(SoakTag, StringComparison.Ordinal);

    async Task<SuiteResult> RunAsync(string name, string file, TextWriter output, CancellationToken cancellationToken)
    {
        if (pwsh is null)
        {
            return SuiteResult.Broken(name, "requires PowerShell 7.6 or later");
        }

        var report = repository.TestResult(name + ".json");
        File.Delete(report);
        string[] arguments =
        [
            "-NoLogo", "-NoProfile", "-NonInteractive", "-File", repository.Path("build", "Tests", "Invoke-PesterSuite.ps1"),
            "-Pester", Repository.Pester, "-ModulePath", repository.ModulePath, "-Report", report, "-Path", file,
            selection.Depth == TestDepth.Soak ? "-Tag" : "-ExcludeTag", SoakTag,
        ];
        var exit = await Tool.RunAsync(
            pwsh, arguments, output, selection.JobTimeout, cancellationToken,
            new Dictionary<string, string> { ["DOTNET_TieredPGO"] = "0" });
        return (File.Exists(report) ? SuiteResult.FromJson(await File.ReadAllTextAsync(report, cancellationToken)) : new(name, 0, 0, 0))
            .WithExit(exit);
    }
}
