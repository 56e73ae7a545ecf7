using System.Globalization;
using System.Text;
using System.Text.RegularExpressions;
using PgCluster.Adapters.Process;

namespace PgCluster.Adapters.Postgres;

internal sealed record LogLine(DateTimeOffset Time, string Level, string Message);

/// <summary>
/// Reads what PostgreSQL logged, for a caller on another machine: the first line of each message, without statements, details and values.
/// </summary>
/// <param name="zone">For times whose zone has a name, such as CET.</param>
internal sealed partial class ServerLogReader(TimeZoneInfo zone)
{
    public const int MostLines = 2000;
    private const int MostBytes = 16 << 20;
    private const int Longest = 400;

    /// <summary>Notes for the caller about the lines that were read.</summary>
    public HashSet<string> Notes { get; } = [];

    /// <summary>A message up to where a secret could begin.</summary>
    public static string WithoutSecrets(string message) => Before(Secret(), message);

    /// <summary>The newest lines of that time in the server's output, and in the file that its logging collector writes now.</summary>
    public IEnumerable<LogLine> Read(string logFile, string dataDirectory, DateTimeOffset since, DateTimeOffset until)
    {
        // current_logfiles has a line for each destination of the logging collector, such as "stderr log/postgresql-Mon.log".
        const string Plain = "stderr ";
        var collected = SecretFile.ReadLinesOrNone(Path.Combine(dataDirectory, "current_logfiles"))
            .Where(line => line.StartsWith(Plain, StringComparison.Ordinal));
        var lines = new Queue<LogLine>();
        foreach (var file in collected.Select(line => Path.Combine(dataDirectory, line[Plain.Length..])).Prepend(logFile))
        {
            try
            {
                // The server's user controls that path, so it must not be read with root's privileges.
                using var rights = FileSystemIdentity.Of(file == logFile ? null : OsAccount.ToActAs(dataDirectory));
                foreach (var line in Read(file, since).Where(line => line.Time >= since && line.Time <= until))
                {
                    lines.Enqueue(line);
                    if (lines.Count > MostLines)
                    {
                        lines.Dequeue();
                        Notes.Add($"only the newest {MostLines} lines of the PostgreSQL log are shown; request a shorter period");
                    }
                }
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException or NotSupportedException)
            {
                Notes.Add($"could not read the PostgreSQL log ({e.Message}); check nodes.log_file");
            }
        }

        return lines;
    }

    /// <summary>Null for a line that is left out.</summary>
    public LogLine? Parse(string text)
    {
        var parts = Stamped().Match(text).Groups;
        var level = parts["level"].Value;
        var message = parts["message"].Value;
        var named = parts["zone"].Value;
        if (level is not ("LOG" or "WARNING" or "ERROR" or "FATAL" or "PANIC") || Statement().IsMatch(message)
            || !DateTime.TryParse(parts["time"].ValueSpan, CultureInfo.InvariantCulture, out var local))
        {
            return null;
        }

        // The zone is UTC, a numeric offset such as +01 or -0330, or an abbreviation such as CET, which is read as the host's zone.
        var offset = named is "UTC" or "GMT" ? TimeSpan.Zero : zone.GetUtcOffset(local);
        if (TimeSpan.TryParseExact(named[1..], ["hh", "hhmm"], CultureInfo.InvariantCulture, out var written))
        {
            offset = named[0] == '-' ? -written : written;
        }
        else if (named is not ("UTC" or "GMT") && named != zone.StandardName && named != zone.DaylightName)
        {
            Notes.Add(
                $"times in the PostgreSQL log are assumed to be in the host's time zone, {zone.Id}; "
                + "set log_timezone = 'UTC' to avoid ambiguity");
        }

        // An error or a warning may quote users' data, so it is cut at its first quote. The server's other messages quote the names of
        // files, roles and slots, so they are cut only where a value begins.
        var valueStart = level is "ERROR" or "WARNING" ? Quote() : Literal();
        return new(new DateTimeOffset(local - offset, TimeSpan.Zero), level, WithoutSecrets(Before(valueStart, message)));
    }

    private IEnumerable<LogLine> Read(string file, DateTimeOffset since)
    {
        using var stream = new FileStream(file, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete);
        using var reader = new StreamReader(stream);
        var length = stream.Length;
        if (length > MostBytes)
        {
            stream.Position = length - MostBytes;
            ReadLine(reader);
        }

        DateTimeOffset? first = null;
        var backupErrors = new PgBackRestErrors();

        // A server may write faster than this reads.
        while (stream.Position < length + MostBytes && ReadLine(reader) is { } text)
        {
            if (Parse(text) is not { } line)
            {
                backupErrors.Read(text);
                continue;
            }

            // The server logs the failure of the command next, so the error gets that time.
            if (backupErrors.Take() is { } error)
            {
                yield return new(line.Time, "ERROR", WithoutSecrets(error));
            }

            first ??= line.Time;
            yield return line;
        }

        if (first > since)
        {
            var readPart = length > MostBytes ? $"only the last {MostBytes >> 20} MiB of {file} were read; that part" : file;
            Notes.Add($"{readPart} begins at {first:u}");
        }
        else if (first is null && length > 0)
        {
            Notes.Add($"{file} has no recognizable log lines; log_line_prefix must begin with %m or %t, and lc_messages must be English");
        }
    }

    /// <summary>Only a line feed ends a line. PostgreSQL does not indent what a client has put after a carriage return.</summary>
    private static string? ReadLine(StreamReader reader)
    {
        if (reader.Peek() < 0)
        {
            return null;
        }

        var line = new StringBuilder();
        while (reader.Read() is >= 0 and not '\n' and var character)
        {
            line.Append((char)character);
        }

        return line.ToString().TrimEnd('\r');
    }

    /// <summary>Cuts a text at the first match, or at the maximum length, and marks the cut.</summary>
    private static string Before(Regex mark, string text)
    {
        var found = mark.Match(text);
        var end = Math.Min(found.Success ? found.Index : text.Length, Longest);
        return end < text.Length ? text[..end].TrimEnd() + " [...]" : text;
    }

    [GeneratedRegex(
        @"^(?<time>2[0-9]{3}-[0-9-]{5} [0-9:.]{8,12}) (?<zone>[A-Za-z]{2,6}|[+-][0-9]{2,4})\b.{0,500}?\b"
            + @"(?<level>[A-Z][A-Z0-9]{2,15}):  (?:[0-9A-Z]{5}: )?(?<message>.*)")]
    private static partial Regex Stamped();

    [GeneratedRegex("^(statement:|duration:|execute |AUDIT:)")]
    private static partial Regex Statement();

    [GeneratedRegex("[\"']")]
    private static partial Regex Quote();

    // Matches where a value begins in a message of the server itself: an SQL literal, the new value of a connection string, a command or an
    // extension's setting, the text near a syntax error, a quoted command, or an invalid connection string.
    [GeneratedRegex("""'|\$\w*\$|(?<=(conninfo|command|\.\w+)" changed to )|(?<=near |command )"|(?<=connection string syntax:)""")]
    private static partial Regex Literal();

    // Matches where a secret could begin: a line break, the value of a password, secret or token, or the login in a URL. It also matches
    // after "log says:", where the agent quotes the server's log unfiltered when a start fails.
    [GeneratedRegex(
        @"[\r\n]|(?<=log says:)|(?<=password|secret|token)\s*[=']|(?<=://)[^/\s]*@",
        RegexOptions.IgnoreCase | RegexOptions.CultureInvariant)]
    private static partial Regex Secret();
}
