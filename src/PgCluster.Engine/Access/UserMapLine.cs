namespace PgCluster.Engine.Access;

/// <summary>
/// A line of pg_ident.conf, which has the lexical rules of <see cref="HbaFile"/>. The fields keep their quotes, because a quoted keyword is
/// an ordinary name.
/// </summary>
internal sealed record UserMapLine(string Map, string SystemUser, string DatabaseUser)
{
    private const string Form = @"expected MAP SYSTEM-USER DATABASE-USER, for example: krb /^(.*)@EXAMPLE\.COM$ \1";

    /// <summary>The comment at the end of the line; empty for none.</summary>
    public string Comment { get; init; } = "";

    /// <summary>The name by which a rule of pg_hba.conf refers to the map.</summary>
    public string Name => HbaFile.Unquote(Map);

    /// <summary>The line without its comment, which identifies it.</summary>
    public string Text => $"{Map} {SystemUser} {DatabaseUser}";

    /// <summary>The regular expression for the system user; null if that field is a plain name.</summary>
    public string? SystemPattern => PatternIn(SystemUser);

    /// <summary>The same for the database user. PostgreSQL before 16 reads it as a plain name.</summary>
    public string? DatabasePattern => PatternIn(DatabaseUser);

    /// <exception cref="FormatException">The message has the cause and the correction.</exception>
    public static UserMapLine Parse(string line)
    {
        if (!line.All(HbaFile.IsText) || line.TrimEnd().EndsWith('\\'))
        {
            throw new FormatException("it must be one line of UTF-8 text");
        }

        var (fields, comment) = HbaFile.Split(line);
        if (fields.Any(field => field.Count('"') % 2 == 1))
        {
            throw new FormatException("a double quote is not closed");
        }

        if (HbaFile.IsInclude(fields))
        {
            throw new FormatException("include directives are not supported here; write the included lines instead");
        }

        if (fields.Any(field => HbaFile.Items(field).Count() > 1))
        {
            throw new FormatException("a field cannot be a list; write one line for each name, or put the field in double quotes");
        }

        if (fields is not [var map, var systemUser, var databaseUser])
        {
            var advice = fields.Length > 3 ? "; put a field that contains spaces in double quotes" : "";
            throw new FormatException($"it has {(fields.Length > 3 ? "more" : "fewer")} than three fields{advice}; {Form}");
        }

        if (fields.Any(field => field is ['@', _, ..]))
        {
            throw new FormatException("names in files (@name) are not supported; write the name into the line");
        }

        return new(map, systemUser, databaseUser) { Comment = comment };
    }

    public override string ToString() => Comment.Length > 0 ? $"{Text} # {Comment}" : Text;

    private static string? PatternIn(string field) => HbaFile.Unquote(field) is ['/', .. var pattern] ? pattern : null;
}
