namespace PgCluster.Core.Postgres;

/// <summary>
/// Reads a URI or a string of keywords that a user typed. It is stricter than libpq, which misreads an unescaped password.
/// </summary>
internal static class LibpqSyntax
{
    private static readonly string[] Schemes = ["postgresql://", "postgres://"];

    /// <summary>The parameters that the text itself gives.</summary>
    /// <exception cref="PgClusterException"><see cref="Reason.InvalidArgument"/>; repeats no value.</exception>
    internal static ConnectionInfo Read(string text) =>
        Schemes.FirstOrDefault(s => text.StartsWith(s, StringComparison.Ordinal)) is { } scheme
            ? ReadUri(text[scheme.Length..])
            : ReadKeywords(text);

    // What is no keyword may be a part of a password, and is not repeated.
    private static ConnectionInfo ReadKeywords(string text) =>
        ConnectionInfo.TryParse(text) is { } info && info.Keywords.Any(k => k is "host" or "hostaddr" or "port" or "dbname" or "service")
        && info.Keywords.All(ConnectionInfo.IsKeyword) && info["host"]?.Contains(';', StringComparison.Ordinal) != true
            ? info
            : throw Wrong("it does not begin with postgresql://, and is no string of keywords like host=db dbname=shop");

    private static ConnectionInfo ReadUri(string text)
    {
        var (location, query) = ConnectionInfo.Cut(text, '?');
        var (authority, database) = ConnectionInfo.Cut(location, '/');
        var (login, hosts) = authority.Contains('@', StringComparison.Ordinal) ? ConnectionInfo.Cut(authority, '@') : ("", authority);
        var fault = text.Contains('#', StringComparison.Ordinal) ? "it holds a '#'; write %23"
            : database.Contains('/', StringComparison.Ordinal)
                ? "its path has more than one part; expected the database's name, with a '/' in it written as %2F"
            : hosts.Contains('@', StringComparison.Ordinal) ? "it has more than one '@'; write the one in a name or password as %40"
            : null;
        if (fault is not null)
        {
            throw Wrong(fault);
        }

        var (user, password) = ConnectionInfo.Cut(login, ':');
        var servers = hosts.Split(',').Select(ReadHostAndPort).ToList();
        (string Keyword, string Value)[] parts =
        [
            ("dbname", Decode(database, "the database")), ("user", Decode(user, "the user")),
            ("password", Decode(password, "the password")),
            ("host", string.Join(',', servers.Select(s => s.Host))), ("port", string.Join(',', servers.Select(s => s.Port))),
        ];
        var parameters = query.Length == 0 ? [] : query.Split('&').Select(ReadParameter).ToList();
        return parameters.CountBy(p => p.Keyword).FirstOrDefault(count => count.Value > 1).Key is { } repeated
            ? throw Wrong($"it gives {repeated} twice")
            : ConnectionInfo.Of(parts.Where(p => p.Value.Length > 0).Concat(parameters));
    }

    private static (string Host, string Port) ReadHostAndPort(string server) => !server.StartsWith('[')
        ? (Decode(ConnectionInfo.Cut(server, ':').Before, "the host"), ConnectionInfo.Cut(server, ':').After)
        : server[1..].Split(']', 2) is [var address, ("" or [':', ..]) and var port]
            ? (address.Replace("%25", "%", StringComparison.Ordinal), port.Length == 0 ? "" : port[1..])
            : throw Wrong("the address that begins with '[' does not end with ']' or ']:port'");

    private static (string Keyword, string Value) ReadParameter(string parameter)
    {
        if (parameter.Split('=', 2) is not [{ Length: > 0 } name, var value])
        {
            throw Wrong("a parameter after '?' has not the form name=value");
        }

        // libpq accepts JDBC's spelling too.
        name = Decode(name, "a parameter's name");
        return (name, value) is ("ssl", "true") ? ("sslmode", "require") : (name, Decode(value, name));
    }

    /// <summary>Undoes percent-encoding; a half-written escape is an error, because libpq says so too.</summary>
    private static string Decode(string text, string what) =>
        text.Split('%').Skip(1).All(rest => rest is [var high, var low, ..] && char.IsAsciiHexDigit(high) && char.IsAsciiHexDigit(low))
            ? Uri.UnescapeDataString(text)
            : throw Wrong($"{what} holds a '%' that is not followed by two hexadecimal digits");

    private static PgClusterException Wrong(string what) =>
        LibpqParameters.Wrong($"{what} (expected postgresql://user@host:port/database)");
}
