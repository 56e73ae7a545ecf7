using PgCluster.Tests.Unit.Architecture;

namespace PgCluster.Tests.Unit.Documentation;

/// <summary>A defect in a document.</summary>
/// <param name="Anchors">The headings that it is under.</param>
/// <param name="Text">The offending text.</param>
sealed record Finding(string Path, int Line, IReadOnlyList<string> Anchors, string Text, string Problem)
{
    public override string ToString() => $"{Path}:{Line}: \"{Text}\": {Problem}";
}

/// <summary>Applies the justified exceptions of Exceptions.txt.</summary>
static class Findings
{
    const string ExceptionsFile = "tests/Unit/Documentation/Exceptions.txt";

    /// <param name="section">The part of Exceptions.txt that applies.</param>
    public static void AssertNone(string section, IEnumerable<Finding> findings)
    {
        var left = Unexcused(findings, DataFile.Read(ExceptionsFile).Where(row => row.Section == section).Select(row => row.Cells));
        Assert.True(left.Count == 0, $"Correct these, or justify them under \"{section}\" in {ExceptionsFile}:\n{string.Join('\n', left)}");
    }

    /// <summary>The findings that no exception covers, and the exceptions that cover none or give no reason.</summary>
    public static List<string> Unexcused(IEnumerable<Finding> findings, IEnumerable<string[]> exceptions)
    {
        var all = findings.ToList();
        var left = all.ToList();
        List<string> defects = [];
        foreach (var exception in exceptions)
        {
            if (exception is not [var place, var text, { Length: > 0 }])
            {
                defects.Add($"the exception \"{string.Join(" | ", exception)}\" must have the form: file | text | reason");
                continue;
            }

            left.RemoveAll(Covers);
            if (!all.Exists(Covers))
            {
                defects.Add($"the exception \"{place} | {text}\" is no longer needed");
            }

            bool Covers(Finding finding) => (text == "*" || text.Equals(finding.Text, StringComparison.OrdinalIgnoreCase))
                && (place == finding.Path || finding.Anchors.Any(anchor => place == $"{finding.Path}#{anchor}"));
        }

        return [.. left.Select(finding => finding.ToString()).Distinct(), .. defects];
    }
}

/// <summary>A list in a text file: "[section]" lines, rows of cells separated by " | ", and comments that begin with #.</summary>
static class DataFile
{
    /// <remarks>An indented line continues the row above it.</remarks>
    public static IEnumerable<(string Section, string[] Cells)> Read(string path)
    {
        var section = "";
        var text = File.ReadAllText(SourceTree.PathOf(path)).ReplaceLineEndings("\n").Replace("\n    ", " ", StringComparison.Ordinal);
        foreach (var line in text.Split('\n').Where(line => line is not ([] or ['#', ..])))
        {
            if (line is ['[', .. var name, ']'])
            {
                section = name;
            }
            else
            {
                yield return (section, line.Split(" | ", StringSplitOptions.TrimEntries));
            }
        }
    }
}
