namespace PgCluster.Adapters.Postgres;

/// <summary>
/// Edits postgresql.auto.conf without a server, because a standby is configured before it starts. Comments and other settings are
/// preserved.
/// </summary>
internal sealed class PostgresAutoConf
{
    private readonly List<string> _lines;
    private readonly List<string> _changed = [];

    private PostgresAutoConf(List<string> lines) => _lines = lines;

    /// <summary>The settings that were set or removed since the text was parsed.</summary>
    internal IReadOnlyList<string> Changed => _changed;

    internal IEnumerable<string> Names => _lines.Select(line => ConfLine.Parse(line)?.Name).OfType<string>().Distinct();

    internal static PostgresAutoConf Parse(string text)
    {
        var lines = text.Split('\n').Select(line => line.TrimEnd('\r')).ToList();
        if (lines[^1].Length == 0)
        {
            lines.RemoveAt(lines.Count - 1);
        }

        return new PostgresAutoConf(lines);
    }

    /// <summary>The value of a setting; null when it is not set here.</summary>
    internal string? Get(string name)
    {
        var index = _lines.FindLastIndex(line => IsSetting(line, name));
        return index < 0 ? null : ConfLine.Parse(_lines[index])!.Value;
    }

    /// <summary>Returns false if the setting already had this value.</summary>
    /// <exception cref="ArgumentException">The value contains a line break or a NUL character.</exception>
    internal bool Set(string name, string value)
    {
        if (value.AsSpan().ContainsAny('\n', '\r', '\0'))
        {
            throw new ArgumentException($"the value of {name} contains a line break", nameof(value));
        }

        if (Get(name) == value)
        {
            return false;
        }

        _changed.Add(name);
        var line = ConfLine.Format(name, value);
        var last = _lines.FindLastIndex(existing => IsSetting(existing, name));
        if (last < 0)
        {
            _lines.Add(line);
            return true;
        }

        // The last line takes effect. Remove the earlier ones, which would apply again if that line were deleted.
        _lines[last] = line;
        for (var i = last - 1; i >= 0; i--)
        {
            if (IsSetting(_lines[i], name))
            {
                _lines.RemoveAt(i);
            }
        }

        return true;
    }

    /// <summary>Returns false if the setting was absent.</summary>
    internal bool Remove(string name) => RemoveLines(name, line => IsSetting(line, name));

    /// <summary>Adds a line that overrides the setting's other lines, and keeps them. False if the value already applies.</summary>
    internal bool Override(string name, string value)
    {
        if (Get(name) == value)
        {
            return false;
        }

        _changed.Add(name);
        RemoveOverride(name, value);
        _lines.Add(ConfLine.Format(name, value));
        return true;
    }

    /// <summary>Removes the line of <see cref="Override"/>. False if it was absent.</summary>
    internal bool RemoveOverride(string name, string value) => RemoveLines(name, line => IsSetting(line, name, value));

    /// <summary>True when any line has this value, even an overridden one.</summary>
    internal bool Has(string name, string value) => _lines.Exists(line => IsSetting(line, name, value));

    public override string ToString() => _lines.Count == 0 ? "" : string.Join('\n', _lines) + "\n";

    private bool RemoveLines(string name, Predicate<string> match)
    {
        if (_lines.RemoveAll(match) == 0)
        {
            return false;
        }

        _changed.Add(name);
        return true;
    }

    private static bool IsSetting(string line, string name, string value) => IsSetting(line, name) && ConfLine.Parse(line)!.Value == value;

    private static bool IsSetting(string line, string name) => name.Equals(ConfLine.Parse(line)?.Name, StringComparison.OrdinalIgnoreCase);
}
