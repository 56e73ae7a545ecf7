using System.Globalization;
using System.Text;
using System.Text.RegularExpressions;
using PgCluster.Engine.Access;

namespace PgCluster.Engine.Features.Settings;

/// <summary>
/// The desired state as text: lines as in postgresql.conf, then a section [node NAME] for each node with values of its own, and the
/// sections [pg_ident] and [pg_hba]. A part that the file lacks is null.
/// </summary>
internal sealed partial record SettingsFile(SettingValues? Settings, IReadOnlyList<string>? Rules)
{
    private const string AccessSection = "pg_hba";
    private const string MapSection = "pg_ident";

    /// <summary>The lines of pg_ident.conf.</summary>
    public IReadOnlyList<string>? UserMaps { get; init; }

    /// <exception cref="PgClusterException"><see cref="Reason.InvalidArgument"/>, naming the line.</exception>
    public static SettingsFile Parse(string text)
    {
        var entries = new Dictionary<(string Scope, string Name), string>();

        // The present section: all nodes, one node's name, or null in [pg_hba] and [pg_ident].
        var scope = (string?)SettingValues.AllNodes;
        var isInMaps = false;

        // Each is null until its section begins. An empty section gives an empty list.
        List<string>? rules = null;
        List<string>? maps = null;

        // Lines is lazy, so its callback sees the present section. A backslash continues a line only in those two sections.
        foreach (var (number, line) in HbaFile.Lines(text.TrimStart('\uFEFF').ReplaceLineEndings("\n"), () => scope is null))
        {
            try
            {
                if (line is "" or ['#', ..])
                {
                    continue;
                }

                if (line.StartsWith('['))
                {
                    scope = ScopeOf(line);
                    isInMaps = Section().Match(line).Groups["maps"].Success;
                    if (isInMaps)
                    {
                        maps ??= [];
                    }
                    else if (scope is null)
                    {
                        rules ??= [];
                    }
                }

                // A line NAME = VALUE below [pg_hba] or [pg_ident] was appended to the file, and is a setting for all nodes.
                else if (scope is not null || AppendedSetting().IsMatch(line))
                {
                    // As in postgresql.conf, the last line for a name counts.
                    var (name, value) = ReadSetting(line);
                    entries[(scope ?? SettingValues.AllNodes, name)] = value;
                }
                else if (isInMaps)
                {
                    maps!.Add(UserMapLine.Parse(line).ToString());
                }
                else
                {
                    rules!.Add(GeneratedLogin.IsOne(line) ? GeneratedLogin.Parse(line).ToString() : HbaRule.Parse(line).ToString());
                }
            }
            catch (FormatException e)
            {
                throw Invalid(string.Create(CultureInfo.InvariantCulture, $"line {number} of the settings file: {e.Message}"));
            }
        }

        if (entries.Count == 0 && rules is null && maps is null)
        {
            throw Invalid("the settings file contains no settings, and neither a [pg_hba] nor a [pg_ident] section");
        }

        var settings = entries.Count == 0 ? null : SettingValues.Of(entries.Select(e => (e.Key.Scope, e.Key.Name, e.Value)));
        return new(settings, rules) { UserMaps = maps };
    }

    public static SettingsFile Of(SettingsRevision revision) => new(
        revision.Settings,
        revision.Access is { } access
            ? [.. GeneratedLogin.Of(access).Select(login => login.ToString()), .. access.Rules]
            : null)
    {
        UserMaps = revision.UserMaps?.Lines,
    };

    public override string ToString()
    {
        var text = new StringBuilder();
        foreach (var scope in (Settings?.Entries() ?? []).GroupBy(entry => entry.Scope))
        {
            text.Append(scope.Key == SettingValues.AllNodes ? "" : $"\n[node {scope.Key}]\n")
                .AppendJoin("", scope.Select(entry => ConfLine.Format(entry.Name, entry.Value) + "\n"));
        }

        // The rules come last, so that a script can append one to the file.
        AppendSection(MapSection, UserMaps);
        AppendSection(AccessSection, Rules);
        return text.ToString().TrimStart('\n');

        void AppendSection(string name, IReadOnlyList<string>? lines)
        {
            if (lines is not null)
            {
                text.Append("\n[").Append(name).Append("]\n").AppendJoin("", lines.Select(line => line + "\n"));
            }
        }
    }

    /// <summary>Null for the sections of pg_hba.conf and pg_ident.conf.</summary>
    private static string? ScopeOf(string line) => Section().Match(line) switch
    {
        { Success: false } => throw new FormatException($"a section must be [node NAME], [{AccessSection}] or [{MapSection}]"),
        var match => match.Groups["node"].Success ? match.Groups["node"].Value : null,
    };

    /// <summary>No message quotes the value, because it may be a secret.</summary>
    private static (string Name, string Value) ReadSetting(string line)
    {
        if (line.AsSpan().ContainsAny('\0', '\uFFFD'))
        {
            throw new FormatException("the text is not UTF-8; save the file as UTF-8");
        }

        if (ConfLine.Parse(line) is not { Name: var name } setting)
        {
            throw new FormatException("expected NAME = VALUE");
        }

        return (name, setting.Text switch
        {
            ['\'', ..] => setting.IsComplete
                ? setting.Value
                : throw new FormatException($"the value of {name} has no closing quote, or text after it"),
            ['\u2018' or '\u2019' or '\u201C' or '\u201D', ..] =>
                throw new FormatException($"the value of {name} is in typographic quotes; use single quotes (')"),
            _ when name.StartsWith("host", StringComparison.Ordinal) && !line.Contains('=', StringComparison.Ordinal) =>
                throw new FormatException($"a pg_hba.conf rule belongs below a line [{AccessSection}]"),
            _ => setting.Value switch
            {
                "" => throw new FormatException($"{name} has no value; write '' for an empty one"),
                ['"', .. var inner, '"'] when !inner.Contains('"', StringComparison.Ordinal) => inner,
                var bare => bare,
            },
        });
    }

    private static PgClusterException Invalid(string message) =>
        new(Reason.InvalidArgument, message) { Remedy = "correct the file; Export-PgClusterSetting writes one in the expected format" };

    [GeneratedRegex(
        @"^\[\s*(?:node\s+(?<node>[^\s\]]+)|(?:pg_hba|(?<maps>pg_ident))(?:\.conf)?)\s*\]\s*(?:#.*)?$", RegexOptions.IgnoreCase)]
    private static partial Regex Section();

    [GeneratedRegex(@"^[\w.]+\s*=")]
    private static partial Regex AppendedSetting();
}
