using System.Globalization;

namespace PgCluster.Build;

/// <summary>
/// The table in docs/contributing/tests.md of the servers that the integration suite passed with: one row a Debian release, written by the
/// run itself.
/// </summary>
sealed class ServerTable(Repository repository, TextWriter log)
{
    const string Begin = "<!-- servers: begin -->";
    const string End = "<!-- servers: end -->";

    static readonly string[] Releases = ["bookworm", "trixie", "sid"];
    static readonly string[] Packages = ["postgresql-[0-9]*", "pgbouncer", "etcd-server", "pacemaker"];

    string Document => repository.Path("docs", "contributing", "tests.md");

    /// <summary>Writes the row of a release.</summary>
    public async Task WriteAsync(string release, TestDepth depth, SuiteResult result, CancellationToken cancellationToken)
    {
        var said = await Tool.ReadAsync(
            repository.Path("build", "servers.sh"), [release, "dpkg-query", "-W", "-f", "${Package} ${Version}\\n", .. Packages], log,
            cancellationToken);
        var versions = said.Split('\n', StringSplitOptions.RemoveEmptyEntries).Select(l => l.Split(' ', 2))
            .Where(w => w is [_, { Length: > 0 }]).ToList();
        var cells = Packages.Select(p => Upstream(versions.First(v => v[0].StartsWith(p.Split('[')[0], StringComparison.Ordinal))[1]));
        var row = string.Create(
            CultureInfo.InvariantCulture,
            $"| {release} | {string.Join(" | ", cells)} | {(depth == TestDepth.All ? "`--all`" : "quick")} | {result.Passed} | "
                + $"{result.Skipped} |");
        var text = await File.ReadAllTextAsync(Document, cancellationToken);
        await File.WriteAllTextAsync(Document, With(text, release, row), cancellationToken);
        log.WriteLine($"docs/contributing/tests.md: {row}");
    }

    static string With(string text, string release, string row)
    {
        var from = text.IndexOf(Begin, StringComparison.Ordinal);
        var to = text.IndexOf(End, StringComparison.Ordinal);
        if (from < 0 || to < from)
        {
            throw new BuildException($"docs/contributing/tests.md has no '{Begin}' with '{End}' after it");
        }

        var lines = text[from..to].Split('\n');
        var rows = lines.Where(l => Array.Exists(Releases, r => r != release && IsOf(r, l))).Append(row)
            .OrderBy(l => Array.FindIndex(Releases, r => IsOf(r, l)));
        return text[..from] + string.Join('\n', lines.TakeWhile(l => !Array.Exists(Releases, r => IsOf(r, l)) && l.Length > 0).Concat(rows))
            + "\n" + text[to..];
    }

    static bool IsOf(string release, string line) => line.StartsWith($"| {release} |", StringComparison.Ordinal);

    /// <summary>What the makers call it: without Debian's epoch, revision and additions.</summary>
    static string Upstream(string version) => version.Split(':')[^1].Split('-', '+', '~')[0];
}
