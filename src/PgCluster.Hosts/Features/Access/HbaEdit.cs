using PgCluster.Engine.Access;

namespace PgCluster.Hosts;

/// <summary>Adds and removes the lines for a host in a pg_hba.conf that the agents do not manage.</summary>
internal static class HbaEdit
{
    public static bool IsManaged(string text) => text.Contains("# PgCluster revision", StringComparison.Ordinal);

    /// <summary>Adds the lines that the text lacks: some at the top and some at the end, because the first matching line decides.</summary>
    public static string Add(string text, IEnumerable<string> first, IEnumerable<string> last) =>
        HostTexts.Lines([.. first.Except(Lines(text)), .. Lines(text), .. last.Except(Lines(text))]);

    public static string Remove(string text, IEnumerable<string> lines) =>
        HostTexts.Lines([.. Lines(text).Where(line => !lines.Contains(line))]);

    /// <summary>
    /// Copies each rule for the address <paramref name="model"/> (an existing node) for the address <paramref name="host"/>. Each copy
    /// directly follows its original, so that PostgreSQL treats both hosts alike.
    /// </summary>
    /// <returns>Null if no rule names the model.</returns>
    public static string? AddLike(string text, string model, string host)
    {
        var hasModel = false;
        List<string> lines = [];
        foreach (var line in Lines(text))
        {
            lines.Add(line);
            if (Readdress(line, model, host) is { } copy)
            {
                hasModel = true;
                if (!Has(text, copy))
                {
                    lines.Add(copy);
                }
            }
        }

        return hasModel ? HostTexts.Lines([.. lines]) : null;
    }

    /// <summary>
    /// Removes each rule that admits <paramref name="host"/>, if the text has the same rule for <paramref name="model"/>. All reject rules
    /// stay, including those that <see cref="AddLike"/> has copied. So does a rule for the host that the model does not have.
    /// </summary>
    public static string RemoveLike(string text, string model, string host)
    {
        return HostTexts.Lines([.. Lines(text).Where(line => !AdmitsLikeModel(line))]);

        // Readdress returns a rule only for a line that parses, so Parse cannot return null here.
        bool AdmitsLikeModel(string line) => Readdress(line, host, model) is { } ofModel && !Parse(line)!.Rejects && Has(text, ofModel);
    }

    /// <summary>The rule of a line with another address; null unless the line is a rule for <paramref name="from"/>.</summary>
    private static string? Readdress(string line, string from, string to) =>
        Parse(line) is { } rule && rule.Address == NewServerAccess.Address(from)
            ? (rule with { Address = NewServerAccess.Address(to) }).Text
            : null;

    private static bool Has(string text, string rule) => Lines(text).Any(line => Parse(line)?.Text == rule);

    /// <summary>The lines as they are written. A continued line is one item.</summary>
    private static string[] Lines(string text)
    {
        var parts = text.TrimEnd('\r', '\n').Split('\n').Select(part => part.TrimEnd('\r')).ToArray();

        // HbaFile gives the number, counted from 1, of the physical line on which each item starts. An item ends where the next starts.
        int[] starts = [.. HbaFile.Lines(string.Join('\n', parts)).Select(line => line.Number - 1), parts.Length];
        return [.. starts.Zip(starts[1..], (start, end) => string.Join('\n', parts[start..end]))];
    }

    private static HbaRule? Parse(string line)
    {
        try
        {
            return HbaRule.ParseFile(line) is [var rule] ? rule : null;
        }
        catch (FormatException)
        {
            return null;
        }
    }
}
