using System.Globalization;
using System.Text.Json;
using System.Xml.Linq;

namespace PgCluster.Build;

/// <summary>What one suite did.</summary>
/// <param name="Name">The suite.</param>
/// <param name="Passed">Tests that passed.</param>
/// <param name="Failed">Tests that failed; at least 1 when the suite itself broke.</param>
/// <param name="Skipped">Tests that did not run.</param>
sealed record SuiteResult(string Name, int Passed, int Failed, int Skipped)
{
    // What is said of one failed test in the summary; all of it is above, where the test ran.
    const int MostLines = 20;
    const int LongestLine = 2000;

    /// <summary>What failed.</summary>
    public IReadOnlyList<string> Failures { get; init; } = [];

    /// <summary>What is reported without being a failure, such as a missed speed target.</summary>
    public IReadOnlyList<string> Notes { get; init; } = [];

    /// <summary>What did not run, and why.</summary>
    public IReadOnlyList<NotRun> NotRun { get; init; } = [];

    /// <summary>The slowest parts: classes, or files.</summary>
    public IReadOnlyList<(string Name, double Seconds)> Slowest { get; init; } = [];

    /// <summary>A suite that broke before it could count.</summary>
    public static SuiteResult Broken(string name, string why) => new SuiteResult(name, 0, 0, 0).And(why);

    /// <summary>
    /// Reads the XML report of an xunit executable. Its sums are missing in that of a run that was stopped, so the tests are counted.
    /// </summary>
    public static SuiteResult FromXunit(string name, XDocument report)
    {
        var tests = report.Descendants("test").ToLookup(t => (string?)t.Attribute("result"));
        var errors = report.Descendants("error").ToList();
        return new SuiteResult(name, tests["Pass"].Count(), tests["Fail"].Count() + errors.Count, tests["Skip"].Count())
        {
            Failures = [.. tests["Fail"].Concat(errors).Select(FailureOf)],
            NotRun =
            [
                .. tests["Skip"]
                    .Select(t => new NotRun((string?)t.Attribute("name") ?? "?", t.Element("reason")?.Value.Trim() ?? "not run"))
            ],
            Slowest = Longest(tests.SelectMany(t => t).GroupBy(t => (string?)t.Attribute("type") ?? "?")
                .Select(c => (c.Key, c.Sum(t => (double?)t.Attribute("time") ?? 0)))),
        };
    }

    /// <summary>Reads what Invoke-PesterSuite.ps1 writes: one JSON object a line for each file.</summary>
    public static SuiteResult FromPester(string name, IEnumerable<string> lines)
    {
        var files =
            lines.Select(l => JsonSerializer.Deserialize<PesterFile>(l) ?? throw new BuildException("the Pester report has an empty line"))
                .ToList();
        return new SuiteResult(name, files.Sum(f => f.Passed), files.Sum(f => f.Failed), files.Sum(f => f.Skipped))
        {
            Failures = [.. files.SelectMany(f => f.Failures)],
            NotRun = [.. files.SelectMany(f => f.NotRun).Select(n => new NotRun(n, "skipped by the test itself"))],
            Slowest = Longest(files.Select(f => (f.File, f.Seconds))),
        };
    }

    /// <summary>The same with one failure more, of the suite itself.</summary>
    public SuiteResult And(string why) => this with { Failed = Failed + 1, Failures = [.. Failures, $"{Name}: {why}"] };

    /// <summary>The line people read.</summary>
    public override string ToString() =>
        string.Create(CultureInfo.InvariantCulture, $"{Name}: {Passed} passed, {Failed} failed, {Skipped} skipped");

    static (string Name, double Seconds)[] Longest(IEnumerable<(string Name, double Seconds)> parts) =>
        [.. parts.OrderByDescending(p => p.Seconds).Take(10)];

    /// <summary>The name and the message: whoever reads only the end of a long log sees why.</summary>
    static string FailureOf(XElement test)
    {
        var failure = test.Element("failure");
        var said = string.Concat(failure?.Element("message")?.Value, "\n", failure?.Element("stack-trace")?.Value)
            .Split('\n', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries);
        return string.Join("\n    ", [(string?)test.Attribute("name") ?? "?", .. said.Take(MostLines).Select(Shortened)]);
    }

    static string Shortened(string line) => line.Length <= LongestLine ? line : string.Concat(line.AsSpan(0, LongestLine), " ...");

    sealed record PesterFile(string File, double Seconds, int Passed, int Failed, int Skipped, string[] Failures, string[] NotRun);
}

/// <summary>Something that was not run.</summary>
/// <param name="Name">The test, or the file of tests.</param>
/// <param name="Why">Why not.</param>
sealed record NotRun(string Name, string Why);
