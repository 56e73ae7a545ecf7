namespace PgCluster.Adapters.PgBouncer;

/// <summary>
/// A PgBouncer configuration parsed as PgBouncer parses it, with its included files: the settings in order, and the first syntax error.
/// </summary>
internal sealed class PgBouncerFile
{
    public const string Include = "%include";

    private const int MaxIncludeDepth = 10;

    private readonly List<PgBouncerEntry> _entries = [];
    private readonly List<string> _included = [];
    private string _section = "";

    private PgBouncerFile()
    {
    }

    /// <summary>The settings, including those after an error.</summary>
    public IReadOnlyList<PgBouncerEntry> Entries => _entries;

    /// <summary>The paths after %include, whether or not the files exist.</summary>
    public IReadOnlyList<string> Included => _included;

    /// <summary>The first error, with file and line; null when there is none.</summary>
    public string? Mistake { get; private set; }

    /// <summary>False when an included file cannot be read by this process, although PgBouncer may be able to read it.</summary>
    public bool IsComplete { get; private set; } = true;

    /// <summary>Parses the current or future content of a file.</summary>
    public static PgBouncerFile Read(string text, string file)
    {
        var read = new PgBouncerFile();
        read.Add(text, file, 0);
        return read;
    }

    private void Add(string text, string file, int depth)
    {
        var number = 0;
        foreach (var line in text.Split('\n'))
        {
            number++;
            var rest = line.Trim();
            if (rest.StartsWith(Include, StringComparison.Ordinal) && rest.Length > Include.Length && rest[Include.Length] is ' ' or '\t')
            {
                AddIncluded(rest[Include.Length..].Trim(), file, number, depth);
                continue;
            }

            if (rest.StartsWith('[') && rest.IndexOf(']', StringComparison.Ordinal) is > 0 and var end)
            {
                _section = rest[1..end];
                rest = rest[(end + 1)..].TrimStart();
            }

            if (rest.Length > 0 && rest[0] is not ('#' or ';'))
            {
                AddEntry(rest, file, number);
            }
        }
    }

    private void AddIncluded(string path, string file, int line, int depth)
    {
        _included.Add(path);
        if (depth == MaxIncludeDepth)
        {
            Mistake ??= $"{file}, line {line}: %include is nested too deeply";
            return;
        }

        // PgBouncer resolves a relative path against its working directory, which is unknown here.
        if (!Path.IsPathRooted(path))
        {
            IsComplete = false;
            return;
        }

        try
        {
            Add(File.ReadAllText(path), path, depth + 1);
        }
        catch (Exception e) when (e is FileNotFoundException or DirectoryNotFoundException)
        {
            Mistake ??= $"{file}, line {line}: the included file {path} does not exist";
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            IsComplete = false;
        }
    }

    private void AddEntry(string text, string file, int line)
    {
        // A name with any other character must be quoted.
        var end = text[0] is '\'' or '"'
            ? text.IndexOf(text[0], 1) + 1
            : text.TakeWhile(c => char.IsAsciiLetterOrDigit(c) || "_.-*".Contains(c, StringComparison.Ordinal)).Count();
        var value = text[end..].TrimStart();
        if (end == 0 || !value.StartsWith('='))
        {
            Mistake ??= $"{file}, line {line}: syntax error; expected a setting, a section or a comment";
            return;
        }

        if (_section.Length == 0)
        {
            Mistake ??= $"{file}, line {line}: a setting appears before the first section";
        }

        _entries.Add(new PgBouncerEntry(_section, text[..end].Trim('\'', '"'), value[1..].Trim(), file, line));
    }
}

/// <summary>One setting of a PgBouncer configuration.</summary>
/// <param name="Section">databases, pgbouncer, users or peers.</param>
/// <param name="Name">The setting's or the database's name.</param>
/// <param name="Value">The value; for a database, its connection string.</param>
/// <param name="File">The file that contains the setting.</param>
/// <param name="Line">The line number in that file.</param>
internal sealed record PgBouncerEntry(string Section, string Name, string Value, string File, int Line)
{
    /// <summary>The location, as "file, line n".</summary>
    public string Place => $"{File}, line {Line}";

    /// <summary>A parameter of the connection string; null when it has none of that name.</summary>
    public string? Parameter(string name) => Parameters()?.LastOrDefault(parameter => parameter.Key == name).Value;

    /// <summary>Parses a connection string, whose pairs only spaces can separate. Returns null if it is malformed.</summary>
    public IReadOnlyList<KeyValuePair<string, string>>? Parameters()
    {
        var pairs = new List<KeyValuePair<string, string>>();
        var rest = Value.AsSpan().TrimStart(' ');
        while (rest.Length > 0)
        {
            var equals = rest.IndexOf('=');
            if (equals <= 0 || rest[..equals].TrimEnd(' ') is not { Length: > 0 } name || name.Contains(' '))
            {
                return null;
            }

            rest = rest[(equals + 1)..].TrimStart(' ');
            var (value, length) = rest.StartsWith("'") ? Quoted(rest) : Word(rest);
            if (value.Length == 0)
            {
                return null;
            }

            pairs.Add(new(name.ToString(), value));
            rest = rest[length..].TrimStart(' ');
        }

        return pairs;
    }

    private static (string Value, int Length) Word(ReadOnlySpan<char> text)
    {
        var end = text.IndexOf(' ') is >= 0 and var space ? space : text.Length;
        return (text[..end].ToString(), end);
    }

    /// <summary>Reads up to the first quote that is not doubled. Returns an empty value if there is none.</summary>
    private static (string Value, int Length) Quoted(ReadOnlySpan<char> text)
    {
        for (var i = 1; i < text.Length; i++)
        {
            if (text[i] != '\'')
            {
                continue;
            }

            if (i + 1 == text.Length || text[i + 1] != '\'')
            {
                return (text[1..i].ToString().Replace("''", "'", StringComparison.Ordinal), i + 1);
            }

            i++;
        }

        return ("", 0);
    }
}
