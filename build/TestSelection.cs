namespace PgCluster.Build;

/// <summary>
/// Which tests a run has, in the words of each runner. What proves again, or takes long, has the trait Run=all; what runs for long on
/// purpose Run=soak.
/// </summary>
/// <param name="Depth">How much of each suite.</param>
/// <param name="Areas">Areas that run whole, whatever the depth.</param>
sealed record TestSelection(TestDepth Depth, IReadOnlyCollection<string> Areas)
{
    /// <summary>
    /// The Debian release whose servers the integration suite runs with, and nothing else runs then; null for those of this machine and all
    /// suites.
    /// </summary>
    public string? Servers { get; init; }

    /// <summary>For a run that is cut in parts: the areas of this part; null for all but <see cref="Without"/>.</summary>
    public IReadOnlyList<string>? Only { get; init; }

    /// <summary>The areas that other parts have.</summary>
    public IReadOnlyList<string> Without { get; init; } = [];

    /// <summary>True for the tests with the trait Lease=short, which run one at a time; false for all others.</summary>
    public bool ShortLeases { get; init; }

    /// <summary>The selected parts of --all.</summary>
    public IReadOnlyList<TestPart> Parts { get; init; } = [];

    /// <summary>
    /// How long the unit, integration and Pester suites may take. All of them, and a build, fit into what continuous integration has.
    /// </summary>
    public (TimeSpan Unit, TimeSpan Integration, TimeSpan Pester) Budgets => Depth switch
    {
        TestDepth.Quick => (TimeSpan.FromMinutes(8), TimeSpan.FromMinutes(25), TimeSpan.FromMinutes(15)),
        TestDepth.Soak => (TimeSpan.FromHours(3), TimeSpan.FromHours(8), TimeSpan.FromHours(1)),
        _ => (TimeSpan.FromMinutes(10), TimeSpan.FromMinutes(75), TimeSpan.FromMinutes(45)),
    };

    /// <summary>
    /// Reads what stands behind <c>test</c>: nothing, --all, --soak, --changed, or --for and areas; before it perhaps --servers and a
    /// release.
    /// </summary>
    /// <exception cref="BuildException">It is something else, or no such area exists.</exception>
    public static async Task<TestSelection> ParseAsync(
        IReadOnlyList<string> words, Repository repository, TextWriter log, CancellationToken cancellationToken)
    {
        var areas = TestAreas.All(repository.Path("tests"));
        switch (words)
        {
            case ["--servers", _, "--all", _, ..]:
                throw new BuildException("--servers does not take parts; use --all alone, or --for AREA");
            case ["--servers", "bookworm" or "trixie" or "sid", ..]:
                return (await ParseAsync([.. words.Skip(2)], repository, log, cancellationToken)) with { Servers = words[1] };
            case []:
                return new TestSelection(TestDepth.Quick, []);
            case ["--all", ..]:
                var parts = TestPart.Select([.. words.Skip(1)], TestAreas.In(repository.Path("tests"), "Integration"));
                return new TestSelection(TestDepth.All, []) { Parts = parts };
            case ["--soak"]:
                return new TestSelection(TestDepth.Soak, []);
            case ["--changed"]:
                var changed = (await ChangedFiles.FindAsync(repository, log, cancellationToken)).SelectMany(f => TestAreas.Of(f, areas))
                    .Distinct(StringComparer.Ordinal).Order(StringComparer.Ordinal).ToList();
                log.WriteLine(
                    changed.Count == 0 ? "no area has changed" : $"all tests of the changed areas: {string.Join(", ", changed)}");
                return new TestSelection(TestDepth.Quick, changed);
            case ["--for", _, ..]:
                var asked = words.Skip(1).SelectMany(w => w.Split(',', StringSplitOptions.RemoveEmptyEntries)).ToList();
                var found = asked.Select(w => areas.FirstOrDefault(a => a.Equals(w, StringComparison.OrdinalIgnoreCase))
                    ?? throw new BuildException($"there is no area '{w}'; there are {string.Join(", ", areas)}")).ToList();
                return new TestSelection(TestDepth.Areas, found);
            default:
                throw new BuildException(
                    $"test does not take '{string.Join(' ', words)}'; it takes --all [PART], --soak, --changed, or --for AREA, "
                        + $"before them --servers with bookworm, trixie or sid");
        }
    }

    /// <summary>Arguments for the executable of a test project; null where it has nothing to run.</summary>
    /// <param name="project">Its folder below tests/.</param>
    /// <param name="repository">Has the folders of the areas.</param>
    public IReadOnlyList<string>? ForXunit(string project, Repository repository)
    {
        var lease = ShortLeases ? "(Lease=short)" : "(Lease!=short)";
        var traits = Depth switch
        {
            TestDepth.Quick => $"[(Run!=all)&(Run!=soak)&{lease}]",
            TestDepth.All => $"[(Run!=soak)&{lease}]",
            TestDepth.Soak => $"[(Run=soak)&{lease}]",
            _ => null,
        };
        var whole = Areas.Where(
            a => Directory.Exists(repository.Path("tests", project, a)) && Only?.Contains(a) != false && !Without.Contains(a));
        List<string> queries = [.. whole.SelectMany(Namespaces).Select(name => $"/*/{name}/[(Run!=soak)&{lease}]")];
        if (traits is not null)
        {
            var others = string.Join('&', Without.SelectMany(Namespaces).Select(name => $"(!{name})"));
            queries.AddRange(
                (Only?.SelectMany(Namespaces) ?? [others.Length > 0 ? others : "*"]).Select(namespaces => $"/*/{namespaces}/{traits}"));
        }

        string[] Namespaces(string area) => TestAreas.Namespaces(project, area);
        return queries.Count == 0
            ? null
            : [
                // Without this option, the filters ignore the traits of a theory's rows.
                "-preEnumerateTheories",
                .. queries.SelectMany(q => (string[])["-filter", q]),
                .. ShortLeases ? ["-parallelMode", "none"] : Array.Empty<string>(),
                .. Depth == TestDepth.Soak ? ["-explicit", "on"] : Array.Empty<string>()
            ];
    }

    /// <summary>Those of the files in tests/Pester that run.</summary>
    public IEnumerable<string> ForPester(IEnumerable<string> files) => Depth switch
    {
        TestDepth.All => files.Where(f => Only?.Contains(TestAreas.OfPester(f).Area) != false),
        TestDepth.Soak => [],
        _ => files.Where(
            f => TestAreas.OfPester(f) is var (area, isQuick) && ((Depth == TestDepth.Quick && isQuick) || Areas.Contains(area))),
    };
}

/// <summary>How much runs.</summary>
enum TestDepth
{
    /// <summary>The selected areas alone.</summary>
    Areas,

    /// <summary>Every feature once, on real servers.</summary>
    Quick,

    /// <summary>Everything that is no soak.</summary>
    All,

    /// <summary>What runs for long, and nothing else.</summary>
    Soak,
}
