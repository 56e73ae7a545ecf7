using System.Globalization;
using PgCluster.Adapters.Process;
using PgCluster.Engine.Access;
using PgCluster.Engine.Features.Settings;

namespace PgCluster.Adapters.Settings;

/// <summary>Reads pg_ident.conf as PostgreSQL does, as the owner of the server.</summary>
/// <param name="major">The server's version, which decides whether the file may include others.</param>
internal sealed class UserMapReader(int? major, OsAccount? owner, TimeProvider time)
{
    private const int FirstWithIncludes = 16;

    // PostgreSQL has the same limit, which also ends a cycle of includes.
    private const int MaxDepth = 10;

    private readonly List<string> _lines = [];
    private bool _hasIncludes;

    /// <summary>An error is part of the result, so that this file never prevents a change of settings. Call it once.</summary>
    internal UserMapFile Read(string path)
    {
        var isManaged = false;
        try
        {
            var file = new ManagedFile(path, owner, time);
            isManaged = file.Revision is not null;
            AddLines(file, depth: 0);
            return new(_lines) { IsManaged = isManaged, HasIncludes = _hasIncludes };
        }
        catch (Exception e) when (e is FormatException or IOException or UnauthorizedAccessException)
        {
            return new(Lines: null) { IsManaged = isManaged, Error = e.Message };
        }
    }

    private void AddLines(ManagedFile file, int depth)
    {
        foreach (var (number, line) in HbaFile.Lines(file.Text.TrimStart('\uFEFF')))
        {
            var (fields, comment) = HbaFile.Split(line);
            var place = string.Create(CultureInfo.InvariantCulture, $"{file.Path}:{number}");
            if (HbaFile.IsInclude(fields) && major >= FirstWithIncludes)
            {
                if (depth == MaxDepth)
                {
                    throw new FormatException($"{place}: the includes are nested too deeply");
                }

                _hasIncludes = true;
                var target = Path.GetFullPath(HbaFile.Unquote(fields[1]), Path.GetDirectoryName(file.Path)!);
                foreach (var included in FindIncluded(fields[0], target, place))
                {
                    AddLines(new(included, owner, time), depth + 1);
                }
            }
            else if (fields.Length > 0)
            {
                _lines.Add(Parse(fields, comment, place));
            }
        }
    }

    private static string Parse(string[] fields, string comment, string place)
    {
        try
        {
            // PostgreSQL ignores the fields after the third.
            var line = UserMapLine.Parse(string.Join(' ', fields.Take(3)));
            return (line with { Comment = HbaFile.CleanComment(comment) }).ToString();
        }
        catch (FormatException e)
        {
            throw new FormatException($"{place}: {e.Message}", e);
        }
    }

    private string[] FindIncluded(string directive, string target, string place)
    {
        using var rights = FileSystemIdentity.Of(owner);
        if (directive == "include_dir")
        {
            // Like PostgreSQL, the default options skip hidden files.
            var options = new EnumerationOptions { IgnoreInaccessible = false };
            return [.. Directory.GetFiles(target, "*.conf", options).Order(StringComparer.Ordinal)];
        }

        if (File.Exists(target))
        {
            return [target];
        }

        return directive == "include_if_exists" ? [] : throw new FormatException($"{place}: the included file {target} does not exist");
    }
}
