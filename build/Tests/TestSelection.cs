using System.Globalization;

namespace PgCluster.Build;

/// <summary>The tests that the arguments of <c>./build.sh test</c> select.</summary>
sealed record TestSelection
{
    /// <summary>True to run the unit tests, a few seeds and the tour.</summary>
    public bool HasTour { get; init; }

    /// <summary>How much of each area runs; null for nothing.</summary>
    public TestDepth? Depth { get; init; }

    /// <summary>The areas that run at <see cref="TestDepth.All"/>, whatever the depth.</summary>
    public IReadOnlyCollection<string> Areas { get; init; } = [];

    public IReadOnlyList<TestPart> Parts { get; init; } = TestPart.All;

    /// <summary>The time after which no further job starts; null for no limit.</summary>
    public TimeSpan? StartsWithin { get; init; }

    /// <summary>The Debian release with whose servers only the integration tests run; null for the servers of this machine.</summary>
    public string? Servers { get; init; }

    /// <summary>True if the run can be resumed, and fails when a test cannot run.</summary>
    public bool IsProof => Depth is TestDepth.All or TestDepth.Soak && Servers is null;

    public bool IsOnlyTour => Depth is null && Areas.Count == 0;

    public TimeSpan JobTimeout => Depth == TestDepth.Soak ? TimeSpan.FromHours(8) : TimeSpan.FromMinutes(IsOnlyTour ? 20 : 45);

    public string Solution => this switch
    {
        { IsOnlyTour: true } => "build/Tour.slnf",
        { IsProof: true } when Parts.Contains(TestPart.Bench) => "PgCluster.slnx",
        _ => "build/Tests.slnf",
    };

    public TestDepth? DepthOf(string area) => Areas.Contains(area) ? TestDepth.All : Depth;

    /// <exception cref="BuildException">The arguments are invalid.</exception>
    public static async Task<TestSelection> ParseAsync(
        string[] words, Repository repository, TextWriter log, CancellationToken cancellationToken)
    {
        var tests = repository.Path("tests");
        switch (words)
        {
            case []:
                return new() { HasTour = true };
            case ["--servers", "bookworm" or "trixie" or "sid", .. var rest]:
                return await ParseAsync(rest is [] ? ["--quick"] : rest, repository, log, cancellationToken) with { Servers = words[1] };
            case ["--quick"]:
                return new() { Depth = TestDepth.Quick };
            case ["--quick", var limit] when int.TryParse(limit, CultureInfo.InvariantCulture, out var seconds):
                return new() { Depth = TestDepth.Quick, StartsWithin = TimeSpan.FromSeconds(seconds) };
            case ["--all" or "--soak", .. var parts]:
                return new() { Depth = words[0] == "--all" ? TestDepth.All : TestDepth.Soak, Parts = TestPart.Select(parts) };
            case ["--changed"]:
                var changed = (await ChangedFiles.FindAsync(repository, log, cancellationToken))
                    .SelectMany(file => TestAreas.TouchedBy(tests, file)).Distinct().Order(StringComparer.Ordinal).ToList();
                log.WriteLine($"changed areas: {string.Join(", ", changed.DefaultIfEmpty("none"))}");
                return new() { HasTour = true, Depth = TestDepth.Quick, Areas = changed };
            case ["--for", _, ..]:
                var names = words[1..].SelectMany(word => word.Split(',', StringSplitOptions.RemoveEmptyEntries));
                return new() { Areas = [.. names.SelectMany(Areas).Distinct()] };
            default:
                throw new BuildException($"test does not take '{string.Join(' ', words)}'; run './build.sh help' for its options");
        }

        string[] Areas(string name) => TestAreas.Named(tests, name) is [_, ..] areas ? areas : throw new BuildException(
            $"there is no area '{name}'; the areas are {string.Join(", ", TestAreas.In(tests, "Unit", "Integration"))}");
    }
}

enum TestDepth
{
    /// <summary>The tests without the trait Run.</summary>
    Quick,

    /// <summary>Also the tests with Run=all.</summary>
    All,

    /// <summary>Only the tests with Run=soak.</summary>
    Soak,
}
