using System.Globalization;

namespace PgCluster;

/// <summary>
/// Escapes control characters. Names, reasons and server logs are untrusted input, and a terminal would execute their escape sequences.
/// </summary>
public static class VisibleText
{
    /// <summary>Replaces each control character with an escape such as <c>\x1b</c>. Line breaks and tabs are kept.</summary>
    public static string Of(string text) => text.Any(char.IsControl)
        ? string.Concat(text.Select(
            (c, at) => MustBeShown(text.AsSpan(at)) ? string.Create(CultureInfo.InvariantCulture, $"\\x{(int)c:x2}") : c.ToString()))
        : text;

    // A lone carriage return would let the following text overwrite the line.
    private static bool MustBeShown(ReadOnlySpan<char> rest) =>
        char.IsControl(rest[0]) && rest is not (['\n' or '\t', ..] or ['\r', '\n', ..]);
}
