using System.Globalization;
using System.Text.RegularExpressions;
using Microsoft.Extensions.Logging;
using PgCluster.Agent.Commands;
using PgCluster.Cmdlets;
using PgCluster.Engine.Configuration;
using Xunit.Sdk;

namespace PgCluster.Tests.Unit.Documentation;

/// <summary>Generates the reference pages from the code. See <see cref="GeneratedPage"/>.</summary>
public sealed partial class ReferenceTests
{
    const string ChecksFile = "tests/Unit/Documentation/Checks.txt";

    static readonly Dictionary<string, string> ExitCodeMeanings = new(StringComparer.Ordinal)
    {
        [nameof(ExitCodes.Done)] = "The command succeeded.",
        [nameof(ExitCodes.Failed)] = "The command failed. If it had changed the cluster, the changes were undone.",
        [nameof(ExitCodes.Usage)] = "The arguments or the configuration are not valid.",
        [nameof(ExitCodes.Refused)] = "The operation was refused before it changed anything.",
        [nameof(ExitCodes.NeedsOperator)] = "The operation failed and could not be undone or completed. An operator must intervene.",
        [nameof(ExitCodes.Cancelled)] = "The command was cancelled.",
    };

    [Fact]
    public void Configuration() => Verify("configuration", "Configuration reference", "src/PgCluster.Engine/Configuration", $"""
        Options are set in a TOML file; [cluster.toml](../../examples/cluster.toml) is an example. An option outside the `[[…]]` arrays can also be
        set with an environment variable or a flag of `pgcluster`. A flag overrides the variable, and the variable overrides the file.
        An empty variable counts as unset. `pgcluster config show` prints the effective values and where each was set.

        {string.Join(" ·\n", ConfigSchema.Sections.Select(section => $"[`{section.Header}`](#{section.Name})"))}

        | type | format |
        |---|---|
        | duration | A string with a unit: `"500ms"`, `"5s"`, `"1m30s"`. Greater than 0 and at most 24 hours. |
        | bytes | An integer, or a string with one of the units `B`, `KiB`, `MiB`, `GiB`, `TiB`. `MB` is rejected as ambiguous. |
        | path | A relative path in the file starts at the file's directory; in a variable or flag, at the working directory. |
        | host:port | An IPv6 address needs brackets: `"[fd00::1]:8432"`. |
        | array | A TOML array of strings. In a variable or flag, separate the items with commas. |

        {string.Join("\n\n", ConfigSchema.Sections.Select(Section))}

        ## Rules between timeouts

        A configuration that breaks one of these rules is rejected.

        {Table(["this", "must be less than", "otherwise"], TimeoutRules.All.Select(rule =>
            (string[])[string.Join(" + ", rule.Sum.Select(Code)), Code(rule.Limit), rule.Otherwise]))}
        """);

    [Fact]
    public void Checks()
    {
        // A row of the section "places" is "name | commands". Every other row is a check: "name | places where it runs | description".
        var rows = DataFile.Read(ChecksFile).ToList();
        var places = rows.Where(row => row.Section == "places").Select(row => row.Cells).ToList();
        var checks = rows.Where(row => row.Section != "places").ToList();
        var defects = Undocumented(Product.CheckNamesOf(Document.Sources), checks, [.. places.Select(place => place[0])]);
        Assert.True(defects.Count == 0, $"Correct {ChecksFile}:\n{string.Join('\n', defects)}");

        var sections = checks.GroupBy(row => row.Section, row => row.Cells).Select(section => $"## {section.Key}\n\n" + Table(
            ["check", "verifies that", "runs in"],
            section.OrderBy(cells => cells[0], StringComparer.Ordinal).Select(cells => (string[])[Code(cells[0]), cells[2], cells[1]])));
        Verify("checks", "Checks", ChecksFile, $"""
            Every operation runs checks before it changes anything, and `Test-PgCluster` runs them for a whole cluster. A result has the
            name of the check, a status, the evidence and a remedy. The names are stable, so scripts and alerts can rely on them.

            | status | meaning |
            |---|---|
            | `Passed` | The condition holds. Some checks are reported only when they do not pass. |
            | `Warning` | The operation can proceed, but read the evidence first. A check that could not be evaluated is usually a warning. |
            | `Failed` | The operation is refused, or `Test-PgCluster` fails. The remedy says whether `-Force` overrides the check. |

            The column "runs in" uses these names:

            {Table(["name", "commands"], places)}

            {string.Join("\n\n", sections)}
            """);
    }

    [Fact]
    public void Errors()
    {
        var meanings = Summaries("src/PgCluster.Model/Reason.cs");
        var own = Summaries("src/PgCluster.Cmdlets/Errors/ErrorTable.cs");
        var codes = typeof(ExitCodes).GetFields().Select(code => (string[])[$"{code.GetRawConstantValue()}", ExitCodeMeanings[code.Name]]);
        var reasons = Enum.GetValues<Reason>().OrderBy(reason => reason.ToString(), StringComparer.Ordinal).Select(reason =>
            (string[])[Code($"{reason}"), Escape(meanings[$"{reason}"]), Remedy(ErrorTable.Of(reason)), $"{ExitCodes.Of(reason)}"]);
        var ofCmdlets = typeof(ErrorTable).GetProperties().Select(property => (property.Name, Entry: (ErrorEntry)property.GetValue(null)!))
            .OrderBy(error => error.Entry.Id, StringComparer.Ordinal)
            .Select(error => (string[])[Code(error.Entry.Id), Escape(own[error.Name]), Remedy(error.Entry)]);
        Verify("errors", "Errors and exit codes", "Reason.cs, ErrorTable.cs and ExitCodes.cs", $"""
            Every error has a stable reason. In PowerShell, the reason begins the `FullyQualifiedErrorId`, and the remedy is in
            `ErrorDetails.RecommendedAction`. `pgcluster` prints the reason before the message. Scripts should test the reason or the exit
            code, because messages can change. To start from a symptom, see [Troubleshooting](../how-to/troubleshooting.md).

            ## Exit codes

            {Table(["code", "meaning"], codes)}

            ## Reasons

            An error can carry a more specific remedy than the one listed here. The exit code applies if the error occurs before an operation
            starts. After the start, the outcome decides: 1 if the operation was rolled back, 4 if it needs an operator, 130 if cancelled.

            {Table(["reason", "meaning", "remedy", "exit code"], reasons)}

            ## Errors of the cmdlets only

            {Table(["error id", "meaning", "remedy"], ofCmdlets)}
            """);

        static string Remedy(ErrorEntry entry) => Escape(entry.RecommendedAction.Replace("<cmdlet>", "CMDLET", StringComparison.Ordinal));
    }

    [Fact]
    public void Metrics()
    {
        Assert.DoesNotContain(Product.Metrics, metric => metric.Daemons.Count == 0);
        var rows = Product.Metrics.Select(metric => (string[])
        [
            Code(metric.Name), metric.Type, string.Join(", ", metric.Labels.Select(Code)), string.Join(", ", metric.Daemons),
            Escape(metric.Help),
        ]);
        Verify("metrics", "Metrics", "src/PgCluster.Agent/Services", $"""
            Each daemon serves `/metrics` in the Prometheus text format. [Monitoring](../how-to/monitoring.md) covers scraping and alerts.

            | daemon | address | labels of every sample |
            |---|---|---|
            | agent | `nodes.http` | `cluster`, `node` |
            | proxy | `poolers.http` | `cluster`, `proxy` |
            | observer | `pgcluster observe --http` | `cluster`, `observer` |

            {Table(["metric", "type", "other labels", "daemons", "description"], rows)}
            """);
    }

    [Fact]
    public void Log_events()
    {
        var declared = Document.Sources.Sum(source => source.Text.AsSpan().Count("[LoggerMessage("));
        Assert.Equal(declared, Product.LogEvents.Count);
        var rows = Product.LogEvents.Select(e =>
            (string[])[$"{e.EventId}", e.Level == LogLevel.None ? "varies" : $"{e.Level}", Escape(e.Message)]);
        Verify("log-events", "Log events", "the LoggerMessage attributes in src", $$"""
            Every log entry has an event id with one meaning. Filter and alert on the id, because the text of a message can change.

            A daemon logs text on a terminal and JSON elsewhere; `PGCLUSTER_LOG_FORMAT` (`text` or `json`) overrides that. In JSON, the id is
            the field `EventId`, and each `{Placeholder}` of the message is a field of `State`. Daemons log the level Information and above.
            The .NET libraries write their events to the application's logger.

            {{Table(["id", "level", "message"], rows)}}
            """);
    }

    [Fact]
    public void A_stale_page_fails_with_the_command_until_it_is_regenerated()
    {
        var file = Path.GetTempFileName();
        try
        {
            File.WriteAllText(file, "same\nold\n");
            var failure = Assert.Throws<FailException>(() => GeneratedPage.Verify(file, "same\nnew", update: false));
            Assert.Contains($"{file}:2 ", failure.Message, StringComparison.Ordinal);
            Assert.Contains(GeneratedPage.Command, failure.Message, StringComparison.Ordinal);

            GeneratedPage.Verify(file, "same\nnew", update: true);
            GeneratedPage.Verify(file, "same\nnew", update: false);
        }
        finally
        {
            File.Delete(file);
        }
    }

    [Fact]
    public void Checks_and_descriptions_must_match()
    {
        var source = new Document("src/A.cs", """
            const string Name = "Described"; // "InComment"
            PreflightCheck A() => new("Fresh", CheckStatus.Passed, "some evidence");
            PreflightCheck B() => Warn(nameof(SwitchoverRisk.Risky), $"{(a ? "x" : "y")} more");
            """);
        (string, string[])[] rows = [("s", ["Described", "here", "x"]), ("s", ["Described", "here", "y"]), ("s", ["Gone", "there", "z"])];

        Assert.Equal(
            [
                "Fresh has no description", "Risky has no description", "Gone is not a check", "Described is described twice",
                "there is not listed under [places]",
            ],
            Undocumented(Product.CheckNamesOf([source]), rows, ["here"]));
    }

    [Fact]
    public void A_metric_has_the_labels_of_its_call_and_the_daemons_that_reach_it()
    {
        Assert.Equal(["peer: agent observer"], Of("pgcluster_node_healthy"));
        Assert.Equal(["pooler: agent proxy"], Of("pgcluster_pooler_paused"));
        Assert.Equal(["version: agent proxy observer"], Of("pgcluster_build_info"));
        Assert.Equal([": proxy"], Of("pgcluster_proxy_in_sync"));

        static IEnumerable<string> Of(string name) =>
            Product.Metrics.Where(m => m.Name == name).Select(m => $"{string.Join(' ', m.Labels)}: {string.Join(' ', m.Daemons)}");
    }

    /// <summary>A name that has unrelated meanings is described once in each section that has it.</summary>
    static List<string> Undocumented(
        IReadOnlyCollection<string> names, IReadOnlyList<(string Section, string[] Cells)> rows, string[] places) =>
    [
        .. names.Except(rows.Select(row => row.Cells[0])).Select(name => $"{name} has no description"),
        .. rows.Select(row => row.Cells[0]).Except(names).Select(name => $"{name} is not a check"),
        .. rows.CountBy(row => (row.Section, Name: row.Cells[0])).Where(n => n.Value > 1).Select(n => $"{n.Key.Name} is described twice"),
        .. rows.SelectMany(row => row.Cells[1].Split(", ")).Except(places).Select(place => $"{place} is not listed under [places]"),
    ];

    static string Section(ConfigSection section)
    {
        var rows = section.Options.Select(option => (string[])
        [
            Code(option.Path) + (option.IsInArray ? "" : $"<br>{Code(option.EnvironmentVariable!)}<br>{Code(option.Flag!)}"),
            TypeOf(option),
            option.DefaultText switch
            {
                null => "required",
                ['"' or '[' or (>= '0' and <= '9'), ..] or "true" or "false" => Code(option.DefaultText),
                var words => words,
            },
            // A word before a colon is shown as code if it is one of the option's choices.
            ChoiceInHelp.Replace(Escape(option.Help), m => option.Unit.Split(" or ").Contains(m.Value) ? Code(m.Value) : m.Value),
        ]);
        return $"## {Code(section.Header)}\n\n{Escape(section.Help)}\n\n"
            + Table([section.IsArray ? "option" : "option, variable, flag", "type", "default", "description"], rows);
    }

    /// <summary>The column "type". The limits come from the option's error text, which ends with "from X to Y".</summary>
    static string TypeOf(ConfigOption option)
    {
        var isChoice = option.Unit.Contains(" or ", StringComparison.Ordinal);
        if (isChoice)
        {
            return string.Join(", ", option.Unit.Split(" or ").Select(Code));
        }

        if (option.DefaultText is ['[', ..])
        {
            return $"array: {option.Unit}";
        }

        var range = Range.Match(option.Expected);
        if (!range.Success)
        {
            return option.Unit;
        }

        var minimum = range.Groups["from"].Value;
        if (option.Unit == "duration")
        {
            return $"duration, at least {minimum}";
        }

        var hasMaximum = range.Groups["to"].Value != int.MaxValue.ToString(CultureInfo.InvariantCulture);
        if (hasMaximum)
        {
            return $"integer {range.Value}";
        }

        return minimum.StartsWith('-') ? "integer" : $"integer, at least {minimum}";
    }

    /// <summary>The XML summaries of a file's enum values and static properties, by name.</summary>
    static Dictionary<string, string> Summaries(string path) => Summary.Matches(Document.Sources.Single(source => source.Path == path).Text)
        .ToDictionary(m => m.Groups["name"].Value, m => XmlMarkup.Replace(m.Groups["text"].Value, "").Trim(), StringComparer.Ordinal);

    static void Verify(string page, string title, string source, string body) => GeneratedPage.Verify(
        $"docs/reference/{page}.md", $"<!-- Generated by tests/Unit/Documentation from {source}. Do not edit. -->\n\n# {title}\n\n{body}");

    static string Table(string[] header, IEnumerable<string[]> rows) => string.Join(
        '\n', [$"| {string.Join(" | ", header)} |", $"|{string.Concat(header.Select(_ => "---|"))}", .. rows.Select(Row)]);

    static string Row(string[] cells) => $"| {string.Join(" | ", cells)} |";

    static string Code(string text) => $"`{text}`";

    static string Escape(string text) => MarkdownSyntax.Replace(text, @"\$0");

    [GeneratedRegex(@"[|<*\\`$]")]
    private static partial Regex MarkdownSyntax { get; }

    [GeneratedRegex(@"\w+(?=: )")]
    private static partial Regex ChoiceInHelp { get; }

    [GeneratedRegex(@"from (?<from>\S+) to (?<to>\S+)$")]
    private static partial Regex Range { get; }

    [GeneratedRegex(@"<summary>(?<text>(?:(?!</summary>)[\s\S])*)</summary>\s+(?:public static ErrorEntry )?(?<name>[A-Z]\w*)(?= [={]|,)")]
    private static partial Regex Summary { get; }

    [GeneratedRegex(@"\n\s*///|<see cref=""|""/>|</?c>")]
    private static partial Regex XmlMarkup { get; }
}
