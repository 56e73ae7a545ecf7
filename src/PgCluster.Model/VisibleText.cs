using System.Globalization;

namespace PgCluster;

/// <summary>
/// Shows control characters in place of obeying them: names, reasons and server logs come from others, and a terminal would do what they
/// say.
/// </summary>
public static class VisibleText
{
    /// <summary>The text with each of them as <c>\x1b</c>; line breaks and tabs stay.</summary>
    public static string Of(string text) => text.Any(char.IsControl)
        ? string.Concat(text.Select(
            (c, at) => MustBeShown(text.AsSpan(at)) ? string.Create(CultureInfo.InvariantCulture, $"\\x{(int)c:x2}") : c.ToString()))
        : text;

    // A carriage return alone lets what follows overwrite the line.
    private static bool MustBeShown(ReadOnlySpan<char> rest) =>
        char.IsControl(rest[0]) && rest is not (['\n' or '\t', ..] or ['\r', '\n', ..]);
}
