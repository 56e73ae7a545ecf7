using System.Text.RegularExpressions;

namespace PgCluster.Engine.Access;

/// <summary>The lexical rules of pg_hba.conf: continued lines, comments, quotes and lists.</summary>
internal static partial class HbaFile
{
    /// <summary>The trimmed lines with their numbers. A backslash at the end continues a line, also in a comment or in quotes.</summary>
    /// <param name="mayContinue">
    /// Whether a backslash continues the current line; null for always. A settings file allows that only among its access rules.
    /// </param>
    public static IEnumerable<(int Number, string Text)> Lines(string text, Func<bool>? mayContinue = null)
    {
        var parts = text.Split('\n');
        for (var index = 0; index < parts.Length; index++)
        {
            var number = index + 1;
            var line = "";
            while (index < parts.Length && parts[index].TrimEnd('\r') is [.. var start, '\\'] && mayContinue?.Invoke() != false)
            {
                line = line + start;
                index = index + 1;
            }

            yield return (number, (line + parts.ElementAtOrDefault(index)).Trim());
        }
    }

    /// <summary>Splits a line. The fields keep their quotes, and a list is one field.</summary>
    public static (string[] Fields, string Comment) Split(string line)
    {
        var groups = Line().Match(line).Groups;
        var rule = groups[1].Value;
        var comment = groups[2].Value;
        return ([.. Field().Matches(rule).Select(field => string.Join(',', Items(field.Value)))], comment.Trim());
    }

    public static IEnumerable<string> Items(string list) => Item().Matches(list).Select(item => item.Value);

    /// <summary>Quotes may enclose any part of a name. Within them, two quotes stand for one.</summary>
    public static string Unquote(string name) =>
        Quoted().Replace(name, part => part.Groups[1].Value.Replace("\"\"", "\"", StringComparison.Ordinal));

    /// <summary>True for a keyword or a group, which is an ordinary name in quotes.</summary>
    public static bool IsSpecial(string name) => name is "all" or "replication" or "sameuser" or "samerole" or "samegroup" or ['+', ..];

    /// <summary>True for the fields of an include directive, which PostgreSQL 16 and later support.</summary>
    public static bool IsInclude(string[] fields) => fields is ["include" or "include_if_exists" or "include_dir", _];

    /// <summary>False for a control character, and for the replacement of a byte that is not UTF-8.</summary>
    public static bool IsText(char c) => c == '\t' || !(char.IsControl(c) || c == '\uFFFD');

    /// <summary>A comment of a file as it can be stored. One in another encoding must not make the whole file unreadable.</summary>
    public static string CleanComment(string comment) => string.Concat(comment.Where(IsText)).TrimEnd('\\', ' ');

    /// <summary>The rules of a file in a directory, with absolute names for the files that they refer to.</summary>
    public static IEnumerable<string> Relocate(string text, string directory)
    {
        return Lines(text).Select(line => Split(line.Text).Fields).Where(fields => fields.Length > 0).Select(fields => fields switch
        {
            [var directive, var file] when IsInclude(fields) => $"{directive} {Absolute(file)}",
            _ => string.Join(' ', fields.Select(list => string.Join(',', Items(list).Select(WithAbsoluteFile)))),
        });

        string WithAbsoluteFile(string item) => item is ['@', _, ..] ? "@" + Absolute(item[1..]) : item;

        string Absolute(string file) => Unquote(file).StartsWith('/') ? file : NewServerAccess.Quote($"{directory}/{Unquote(file)}");
    }

    // Group 1 is the text before the first # outside quotes, and group 2 is the comment after it.
    [GeneratedRegex("""^((?:"[^"]*"?|[^"#])*)(?:#(.*))?$""")]
    private static partial Regex Line();

    // One or more items. Commas join them, and spaces may follow a comma.
    [GeneratedRegex("""(?:(?:"[^"]*"?|[^\s",])(?:,[\s,]*)?)+""")]
    private static partial Regex Field();

    // One name. It ends at a space or a comma outside quotes.
    [GeneratedRegex("""(?:"[^"]*"?|[^\s",])+""")]
    private static partial Regex Item();

    // A part in quotes. Group 1 is its content.
    [GeneratedRegex("\"((?:[^\"]|\"\")*)\"")]
    private static partial Regex Quoted();
}
