using System.Buffers;
using System.Globalization;
using System.Text;
using System.Text.RegularExpressions;
using System.Text.Unicode;
using Tomlyn;
using Tomlyn.Parsing;
using Tomlyn.Syntax;

namespace PgCluster.Adapters.Toml;

/// <summary>
/// Reads TOML 1.1, however an editor saved it. A text that is not valid is a <see cref="PgClusterException"/> with
/// <see cref="Reason.InvalidConfiguration"/> whose message begins with <c>file:line:column:</c>. Line and column count from 1; a column is
/// one Unicode code point.
/// </summary>
internal static partial class TomlReader
{
    /// <summary>Limits the nesting of tables and arrays, and the parts of a key, so that a file cannot overflow the stack.</summary>
    public const int MaximumDepth = 32;

    const char ByteOrderMark = '\uFEFF';

    // A value without quotes ends before one of these.
    static readonly SearchValues<char> Delimiters = SearchValues.Create(" \t\n=,#\"'[]{}");

    /// <summary>Control characters, and the Unicode replacement character.</summary>
    [GeneratedRegex(@"[\x00-\x08\x0B-\x1F\x7F\uFFFD]")]
    private static partial Regex Forbidden { get; }

    [GeneratedRegex(@"^The key `(?<key>.*?)` is already defined at \((?<line>\d+),", RegexOptions.Singleline)]
    private static partial Regex Redefinition { get; }

    /// <param name="text">The document, with any style of line ending. An initial byte order mark is skipped.</param>
    /// <param name="fileName">The name in error messages.</param>
    /// <exception cref="PgClusterException">The text is not TOML 1.1.</exception>
    public static ConfigValue.Table Parse(string text, string fileName)
    {
        // Old Macs ended lines with a carriage return. Elsewhere a lone one is invisible, and what follows may look like part of a comment.
        text = text.TrimStart(ByteOrderMark);
        text = text.Contains('\n', StringComparison.Ordinal)
            ? text.Replace("\r\n", "\n", StringComparison.Ordinal)
            : text.Replace('\r', '\n');
        if (Forbidden.Match(text) is { Success: true } forbidden)
        {
            var code = $"{(int)forbidden.Value[0]:X4}";
            throw Error(
                fileName, PositionAt(text, forbidden.Index), $"invalid character U+{code}",
                $"printable text, or \\u{code} in a string");
        }

        DocumentSyntax document;
        try
        {
            // The parser fails if a file ends within an escape sequence. The added newline prevents that.
            document = SyntaxParser.Parse(text + '\n', new TomlSerializerOptions { MaxDepth = MaximumDepth }, fileName);
        }
        catch (TomlException)
        {
            throw TooDeep(fileName, new(1, 1));
        }

        return document.Diagnostics.MinBy(diagnostic => OffsetOf(diagnostic, text)) is { } first
            ? throw Explain(first, document, text, fileName)
            : new TomlTree(fileName).Read(document);
    }

    /// <summary>Reads the bytes of a file: UTF-8, or UTF-16 as Windows PowerShell writes it.</summary>
    /// <param name="fileName">The name in error messages.</param>
    /// <exception cref="PgClusterException">The encoding is invalid, or the text is not TOML 1.1.</exception>
    public static ConfigValue.Table ParseUtf8(ReadOnlySpan<byte> bytes, string fileName)
    {
        switch (bytes)
        {
            // UTF-16 is recognized by its byte order mark, or by a zero byte in the first character.
            case [0xFF, 0xFE, ..] or [not 0, 0, ..]:
                return Parse(Encoding.Unicode.GetString(bytes), fileName);
            case [0xFE, 0xFF, ..] or [0, not 0, ..]:
                return Parse(Encoding.BigEndianUnicode.GetString(bytes), fileName);

            // The signatures of gzip and zip.
            case [0x1F, 0x8B, ..] or [(byte)'P', (byte)'K', 3, 4, ..]:
                throw Error(fileName, new(1, 1), "the file is compressed", "plain text");
        }

        var decoded = new char[bytes.Length];
        Utf8.ToUtf16(bytes, decoded, out var valid, out var length, replaceInvalidSequences: false);
        var text = new string(decoded, 0, length).TrimStart(ByteOrderMark);
        return valid == bytes.Length
            ? Parse(text, fileName)
            : throw Error(fileName, PositionAt(text, text.Length), $"invalid UTF-8 byte 0x{bytes[valid]:X2}", "a file in UTF-8");
    }

    internal static PgClusterException Twice(string fileName, SourcePosition position, string key, int firstLine) =>
        Error(
            fileName, position, $"{TomlText.Quote(key)} is defined twice, first in line {firstLine}",
            "each key and table only once, or [[ ]] around every header of an array of tables");

    internal static PgClusterException TooLarge(string fileName, SourcePosition position) =>
        Error(
            fileName, position, "the number does not fit in 64 bits",
            $"an integer from {long.MinValue} to {long.MaxValue}, or a float up to 1.797e308");

    internal static PgClusterException TooDeep(string fileName, SourcePosition position) =>
        Error(fileName, position, "nested too deeply", $"at most {MaximumDepth} levels");

    static PgClusterException Error(string fileName, SourcePosition position, string wrong, string expected) =>
        new(Reason.InvalidConfiguration, $"{fileName}:{position.Line}:{position.Column}: {wrong}; expected {expected}")
        {
            Target = fileName
        };

    /// <summary>
    /// For an array or inline table that is still open at the end of the file, the parser reports offset 0. A real error is there only
    /// when the first character cannot begin a line.
    /// </summary>
    static int OffsetOf(DiagnosticMessage diagnostic, string text)
    {
        var beginsValidly = text is [var first, ..]
            && (char.IsAsciiLetterOrDigit(first) || "_-[#\"' \t\n".Contains(first, StringComparison.Ordinal));
        var isAtEndOfFile = diagnostic.Span.Offset == 0 && beginsValidly;
        return isAtEndOfFile ? int.MaxValue : diagnostic.Span.Offset;
    }

    /// <summary>Rewords the parser's first error, whose own message names internal tokens and quotes values that may be secret.</summary>
    static PgClusterException Explain(DiagnosticMessage first, DocumentSyntax document, string text, string fileName)
    {
        var at = Math.Min(OffsetOf(first, text), text.Length);
        if (Redefinition.Match(first.Message) is { Success: true } twice)
        {
            // The parser reports the position of a header's bracket.
            return Twice(
                fileName, PositionAt(text, at + text.AsSpan(at).IndexOfAnyExcept('[')), twice.Groups["key"].Value,
                int.Parse(twice.Groups["line"].Value, CultureInfo.InvariantCulture));
        }

        if (Begins("Invalid escape") || Begins("Unexpected escape") || Begins("Invalid Unicode"))
        {
            return At(
                text.LastIndexOf('\\', Math.Min(at, text.Length - 1)), "invalid escape sequence",
                @"an escape such as \\, \"", \n or \u00E9, or single quotes for a literal backslash");
        }

        if (Begins("Invalid newline") || Begins("Invalid End-Of-File"))
        {
            var opening = document.Descendants().OfType<StringValueSyntax>().Select(value => value.Span.Offset)
                .Where(offset => offset <= at).DefaultIfEmpty(at).Max();
            return At(opening, "unterminated string", "a closing quote");
        }

        // A bare value is an unquoted word after =, a comma or [. The parser may stop in the middle of one, as in 10.0.0.1, which begins
        // like a number, so the error is reported at the start of the word.
        var start = text.AsSpan(0, at).LastIndexOfAny(Delimiters) + 1;
        var isBare = at < text.Length && char.IsAscii(text[at]) && !Delimiters.Contains(text[at])
            && text.AsSpan(0, start).TrimEnd() is [.., '=' or ',' or '['];

        // The first match wins. Tomlyn has no error codes, so its messages are recognized by their first or last words.
        if (Begins("Unable to parse integer") || first.Message.Contains("maximum 64-bit signed integer", StringComparison.Ordinal))
        {
            return TooLarge(fileName, PositionAt(text, at));
        }

        if (Begins("Expecting `=`"))
        {
            return Unexpected("=");
        }

        if (Ends("`closebracketdouble`)"))
        {
            return Unexpected("]]");
        }

        if (Ends("`closebracket`)"))
        {
            return Unexpected("]");
        }

        if (Ends("for a base key") || Ends("] found"))
        {
            return Unexpected("a key: letters, digits, - and _, or anything in quotes");
        }

        if (isBare)
        {
            return At(
                start, "the unquoted value is not a number, date, time, true or false",
                "a quoted string, a number without leading zeros, or a date or time such as 2026-01-31 or 23:59:00");
        }

        if (Ends("`newline`"))
        {
            return Unexpected("the end of the line or a comment");
        }

        if (Ends("a value"))
        {
            return Unexpected("a string in quotes, a number, true, false, a date or time, an array or an inline table");
        }

        if (Ends("for an array") || Begins("Missing a `,`"))
        {
            return Unexpected("a comma or ]");
        }

        return Unexpected("a key, a comma or }");

        // The middle of the message may quote the file.
        bool Begins(string part) => first.Message.StartsWith(part, StringComparison.Ordinal);
        bool Ends(string part) => first.Message.EndsWith(part, StringComparison.Ordinal);
        PgClusterException Unexpected(string expected) => At(at, $"found {Found(text, at)}", expected);
        PgClusterException At(int offset, string wrong, string expected) => Error(fileName, PositionAt(text, offset), wrong, expected);
    }

    /// <summary>Describes the character at an offset. Easily confused characters are named.</summary>
    static string Found(string text, int at) => at >= text.Length ? "the end of the file" : text[at] switch
    {
        '\n' => "the end of the line",
        '`' => "a backtick (`)",
        < (char)0x7F => $"'{text[at]}'",
        '\u00A0' => "a no-break space (U+00A0)",
        '“' or '”' or '„' or '‘' or '’' or '‚' or '«' or '»' => $"the typographic quote {text[at]} instead of \" or '",
        _ => Rune.TryGetRuneAt(text, at, out var rune) ? $"the character U+{rune.Value:X4}" : "half of a surrogate pair",
    };

    static SourcePosition PositionAt(string text, int offset)
    {
        var lines = text[..offset].Split('\n');
        return new(lines.Length, lines[^1].EnumerateRunes().Count() + 1);
    }
}
