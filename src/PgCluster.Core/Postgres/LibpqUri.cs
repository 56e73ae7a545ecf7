using System.Globalization;
using Npgsql;

namespace PgCluster.Core.Postgres;

/// <summary>
/// A libpq connection URI or string of keywords, read strictly: what cannot be honoured is an error that names it, and no error or text form holds a password.
/// </summary>
internal sealed class LibpqUri
{
    private static readonly string[] Schemes = ["postgresql://", "postgres://"];

    private static readonly (string Name, SslMode Mode)[] SslModes =
    [
        ("disable", SslMode.Disable), ("allow", SslMode.Allow), ("prefer", SslMode.Prefer), ("require", SslMode.Require),
        ("verify-ca", SslMode.VerifyCA), ("verify-full", SslMode.VerifyFull),
    ];

    // They change neither where a connection leads nor how well it is protected.
    private static readonly string[] WithoutBearing =
    [
        "client_encoding", "fallback_application_name", "keepalives", "keepalives_idle", "keepalives_interval", "keepalives_count", "tcp_user_timeout",
        "sslcompression", "sslsni", "krbsrvname", "gsslib", "gssdelegation", "load_balance_hosts", "min_protocol_version", "max_protocol_version",
    ];

    // As libpq has them: lists with commas, in which an empty item is the default.
    private string _hosts = "";
    private string _ports = "";
    private string? _service;

    private LibpqUri()
    {
    }

    /// <summary>Host name, address or directory of a Unix socket, and port, of each server. Of several the primary is meant.</summary>
    public IReadOnlyList<(string Host, int Port)> Servers { get; private set; } = [];

    /// <summary>The first server's host.</summary>
    public string Host => Servers[0].Host;

    /// <summary>True when it names no host. That means localhost here, and a socket to psql.</summary>
    internal bool LacksHost => _hosts.Length == 0 && Address is null;

    /// <summary>The first server's port.</summary>
    public int Port => Servers[0].Port;

    /// <summary>All servers as host:port,host:port.</summary>
    internal string Addresses => Join(host => host.Contains(':', StringComparison.Ordinal) ? $"[{host}]" : host);

    /// <summary>The servers as libpq's host, port and target_session_attrs.</summary>
    internal (string Hosts, string Ports, string? Wanted) Lists =>
        (string.Join(',', Servers.Select(s => s.Host)), string.Join(',', Servers.Select(s => s.Port)), Servers.Count > 1 ? "read-write" : null);

    /// <summary>Role to log in as; null for PGUSER or the account's name.</summary>
    public string? User { get; private set; }

    /// <summary>Database; null for the one named as the role.</summary>
    public string? Database { get; private set; }

    /// <summary>How much TLS is asked for.</summary>
    public SslMode SslMode { get; private set; } = SslMode.Prefer;

    /// <summary>application_name; null when not given.</summary>
    public string? ApplicationName { get; private set; }

    /// <summary>connect_timeout; null when not given.</summary>
    public TimeSpan? ConnectTimeout { get; private set; }

    private string? Password { get; set; }

    /// <summary>sslrootcert: a file, or "system" for the authorities that the machine trusts.</summary>
    internal string? RootCertificate { get; private set; }

    private string? Certificate { get; set; }

    private string? Key { get; set; }

    private string? Address { get; set; }

    // What the password file knows it by, when hostaddr says where it is.
    private string[] HostNames { get; set; } = [];

    private string? PassFile { get; set; }

    /// <summary>channel_binding; null when not given.</summary>
    internal string? Binding { get; private set; }

    /// <summary>sslnegotiation; null when not given.</summary>
    internal string? Negotiation { get; private set; }

    /// <summary>options; null when not given.</summary>
    internal string? Options { get; private set; }

    /// <summary>Reads a URI.</summary>
    /// <exception cref="PgClusterException"><see cref="Reason.InvalidArgument"/>; says what is wrong without repeating values.</exception>
    public static LibpqUri Parse(string text)
    {
        var uri = new LibpqUri();
        var given = uri.Read(text);
        if (uri._service is { } service)
        {
            foreach (var (name, value) in ServiceFile.Read(service))
            {
                uri.Set(name, value);
                given.Add(name);
            }

            // What the text says goes before the service.
            uri.Read(text);
        }

        return uri.Complete(given);
    }

    /// <summary>Settings of a connection to it.</summary>
    public NpgsqlConnectionStringBuilder ToConnectionString()
    {
        var builder = new NpgsqlConnectionStringBuilder
        {
            Host = Host,
            Port = Port,
            Username = User,
            Password = Password,
            Database = Database,
            SslMode = SslMode,
            GssEncryptionMode = GssEncryptionMode.Disable,
            PersistSecurityInfo = false,
            Options = Options,
            Passfile = PassFile,
        };
        if (Servers.Count > 1)
        {
            builder.Host = Addresses;
            builder.TargetSessionAttributes = "primary";
            builder.HostRecheckSeconds = 1;
        }

        if (Binding is not null)
        {
            builder.ChannelBinding = Enum.Parse<ChannelBinding>(Binding, ignoreCase: true);
        }

        if (Negotiation == "direct")
        {
            builder.SslNegotiation = SslNegotiation.Direct;
        }

        if (RootCertificate is not (null or "system"))
        {
            builder.RootCertificate = RootCertificate;
        }

        if (Certificate is not null)
        {
            builder.SslCertificate = Certificate;
            builder.SslKey = Key;
        }

        return builder;
    }

    /// <summary>The password as libpq finds it: in the URI, in PGPASSWORD, or in the password file; null when there is none.</summary>
    internal string? FindPassword()
    {
        var user = User ?? Environment.GetEnvironmentVariable("PGUSER") ?? Environment.UserName;
        return Password ?? NullIfEmpty(Environment.GetEnvironmentVariable("PGPASSWORD") ?? "")
            ?? HostNames.Select((host, i) => PasswordFile.Read(PassFile ?? PasswordFile.Default, host, Servers[i].Port, Database ?? user, user))
                .FirstOrDefault(found => found is not null);
    }

    /// <summary>The same database by another URI, when there is one. That is kept without its password, so the same role has this one's.</summary>
    internal LibpqUri ReachedBy(string? other)
    {
        var uri = other is null ? this : Parse(other);
        uri.Password ??= uri.User == User ? Password : null;
        return uri;
    }

    /// <summary>The same as a libpq connection string, which a server hands to its own libpq. Holds the password when the URI did.</summary>
    /// <param name="applicationName">application_name to use.</param>
    public string ToConnectionInfo(string applicationName)
    {
        (string Keyword, string? Value)[] settings =
        [
            ("host", Lists.Hosts), ("port", Lists.Ports), ("target_session_attrs", Lists.Wanted), ("user", User), ("password", Password), ("dbname", Database),
            ("application_name", applicationName), ("sslmode", SslMode == SslMode.Prefer ? null : SslModes.First(m => m.Mode == SslMode).Name),
            ("sslrootcert", RootCertificate), ("sslcert", Certificate), ("sslkey", Key), ("channel_binding", Binding),
        ];
        return string.Join(' ', settings.Where(s => s.Value is not null).Select(s =>
            $"{s.Keyword}='{s.Value!.Replace("\\", @"\\", StringComparison.Ordinal).Replace("'", @"\'", StringComparison.Ordinal)}'"));
    }

    /// <summary>The URI again, without the password.</summary>
    public string ToUri()
    {
        var socket = Servers.Count == 1 && Host.StartsWith('/');
        (string Name, string? Value)[] parameters =
        [
            ("host", socket ? Host : null), ("application_name", ApplicationName),
            ("connect_timeout", ConnectTimeout?.TotalSeconds.ToString("0", CultureInfo.InvariantCulture)),
            ("sslmode", SslMode == SslMode.Prefer ? null : SslModes.First(m => m.Mode == SslMode).Name),
            ("sslrootcert", RootCertificate), ("sslcert", Certificate), ("sslkey", Key),
            ("channel_binding", Binding), ("sslnegotiation", Negotiation), ("options", Options), ("passfile", PassFile),
        ];
        var query = string.Join('&', parameters.Where(p => p.Value is not null).Select(p => $"{p.Name}={Uri.EscapeDataString(p.Value!)}"));
        var user = User is null ? "" : Uri.EscapeDataString(User) + "@";
        var servers = Join(host => socket ? ""
            : host.Contains(':', StringComparison.Ordinal) ? $"[{host.Replace("%", "%25", StringComparison.Ordinal)}]" : Uri.EscapeDataString(host));
        return string.Create(
            CultureInfo.InvariantCulture,
            $"postgresql://{user}{servers}/{(Database is null ? "" : Uri.EscapeDataString(Database))}{(query.Length > 0 ? "?" + query : "")}");
    }

    /// <summary>Where it leads, without user or password: host:port/database.</summary>
    public override string ToString() => $"{Join(host => host)}/{Database ?? User}";

    private string Join(Func<string, string> host) => string.Join(',', Servers.Select(s => string.Create(CultureInfo.InvariantCulture, $"{host(s.Host)}:{s.Port}")));

    /// <summary>Returns the names of the parameters that it gives.</summary>
    private HashSet<string> Read(string text)
    {
        if (Schemes.FirstOrDefault(s => text.StartsWith(s, StringComparison.Ordinal)) is not { } scheme)
        {
            return ReadKeywords(text);
        }

        var rest = text.AsSpan(scheme.Length);
        if (rest.Contains('#'))
        {
            throw Wrong("it holds a '#'; write %23");
        }

        var query = rest.IndexOf('?');
        var parameters = query < 0 ? default : rest[(query + 1)..];
        rest = query < 0 ? rest : rest[..query];
        var slash = rest.IndexOf('/');
        var database = slash < 0 ? default : rest[(slash + 1)..];
        var authority = slash < 0 ? rest : rest[..slash];
        if (database.Contains('/'))
        {
            throw Wrong("its path has more than one part; expected the database's name, with a '/' in it written as %2F");
        }

        Database = NullIfEmpty(Decode(database, "the database")) ?? Database;
        var at = authority.IndexOf('@');
        if (at >= 0)
        {
            var user = authority[..at];
            authority = authority[(at + 1)..];
            if (authority.Contains('@'))
            {
                throw Wrong("it has more than one '@'; write the one in a name or password as %40");
            }

            var colon = user.IndexOf(':');
            User = NullIfEmpty(Decode(colon < 0 ? user : user[..colon], "the user")) ?? User;
            Password = colon < 0 ? Password : NullIfEmpty(Decode(user[(colon + 1)..], "the password"));
        }

        var servers = authority.ToString().Split(',').Select(ReadHostAndPort).ToList();
        _hosts = NullIfEmpty(string.Join(',', servers.Select(s => s.Host))) ?? _hosts;
        _ports = NullIfEmpty(string.Join(',', servers.Select(s => s.Port))) ?? _ports;
        var seen = new HashSet<string>(StringComparer.Ordinal);
        foreach (var range in parameters.IsEmpty ? default : parameters.Split('&'))
        {
            ReadParameter(parameters[range], seen);
        }

        return seen;
    }

    private HashSet<string> ReadKeywords(string text)
    {
        // What is no keyword may be a part of a password, and is not repeated.
        if (ConnectionInfo.TryParse(text) is not { } info || !info.Keywords.Any(k => k is "host" or "hostaddr" or "dbname" or "service")
            || !info.Keywords.All(k => k.All(c => char.IsAsciiLetterLower(c) || c == '_')) || info["host"]?.Contains(';', StringComparison.Ordinal) == true)
        {
            throw Wrong("it does not begin with postgresql://, and is no string of keywords like host=db dbname=shop");
        }

        foreach (var keyword in info.Keywords)
        {
            Set(keyword, info[keyword]!);
        }

        return [.. info.Keywords];
    }

    /// <summary>What parameters mean together.</summary>
    private LibpqUri Complete(HashSet<string> given)
    {
        SslMode = RootCertificate == "system" && !given.Contains("sslmode") ? SslMode.VerifyFull : SslMode;
        HostNames = [.. (NullIfEmpty(_hosts) ?? Address ?? "").Split(',').Select(host => NullIfEmpty(host) ?? "localhost")];
        var (addresses, ports) = (Address?.Split(',') ?? HostNames, _ports.Split(','));
        Servers = addresses.Length == HostNames.Length && (ports.Length == 1 || ports.Length == addresses.Length)
            ? [.. addresses.Select((address, i) => (NullIfEmpty(address) ?? HostNames[i], ReadPort(NullIfEmpty(ports[i % ports.Length]) ?? "5432")))]
            : throw Wrong("its lists of host, hostaddr and port differ in length");
        return (Certificate is null) != (Key is null) ? throw Wrong("sslcert and sslkey go together")
            : RootCertificate == "system" && SslMode != SslMode.VerifyFull ? throw Wrong("sslrootcert=system needs sslmode=verify-full")
            : Address is not null && SslMode == SslMode.VerifyFull ? throw Wrong("hostaddr cannot be used with sslmode=verify-full; give host alone")
            : Negotiation == "direct" && SslMode < SslMode.Require ? throw Wrong("sslnegotiation=direct needs sslmode=require or more")
            : this;
    }

    private static (string Host, string Port) ReadHostAndPort(string server) => !server.StartsWith('[')
        ? (Decode(server.Split(':')[0], "the host"), server.Split(':', 2).ElementAtOrDefault(1) ?? "")
        : server[1..].Split(']', 2) is [var address, ("" or [':', ..]) and var port]
            ? (address.Replace("%25", "%", StringComparison.Ordinal), port.Length == 0 ? "" : port[1..])
            : throw Wrong("the address that begins with '[' does not end with ']' or ']:port'");

    private void ReadParameter(ReadOnlySpan<char> parameter, HashSet<string> seen)
    {
        var equals = parameter.IndexOf('=');
        if (equals <= 0)
        {
            throw Wrong("a parameter after '?' has not the form name=value");
        }

        var name = Decode(parameter[..equals], "a parameter's name");
        var value = Decode(parameter[(equals + 1)..], name);
        if (!seen.Add(name))
        {
            throw Wrong($"it gives {name} twice");
        }

        Set(name, value);
    }

    private void Set(string name, string value)
    {
        switch (name)
        {
            case "host":
                _hosts = value;
                break;
            case "port":
                _ports = value;
                break;
            case "service":
                _service = NullIfEmpty(value);
                break;
            case "user":
                User = value;
                break;
            case "password":
                Password = value;
                break;
            case "dbname":
                Database = value;
                break;
            case "application_name":
                ApplicationName = value;
                break;
            case "connect_timeout" when value == "0":
                break;
            case "connect_timeout":
                ConnectTimeout = int.TryParse(value, NumberStyles.None, CultureInfo.InvariantCulture, out var seconds) && seconds is >= 1 and <= 600
                    ? TimeSpan.FromSeconds(seconds)
                    : throw Wrong("connect_timeout is no whole number of seconds from 0 to 600");
                break;
            case "sslmode":
                SslMode = SslModes.Any(m => m.Name == value)
                    ? SslModes.First(m => m.Name == value).Mode
                    : throw Wrong($"sslmode is none of {string.Join(", ", SslModes.Select(m => m.Name))}");
                break;
            case "sslrootcert":
                RootCertificate = value;
                break;
            case "sslcert":
                Certificate = value;
                break;
            case "sslkey":
                Key = value;
                break;
            case "hostaddr":
                Address = NullIfEmpty(value);
                break;
            case "passfile":
                PassFile = NullIfEmpty(value);
                break;
            case "options":
                Options = NullIfEmpty(value);
                break;
            case "channel_binding":
                Binding = OneOf("disable", "prefer", "require");
                break;
            case "sslnegotiation":
                Negotiation = OneOf("postgres", "direct");
                break;
            case "gssencmode":
                _ = OneOf("disable", "prefer");
                break;
            case "target_session_attrs":
                _ = OneOf("any", "read-write", "primary");
                break;
            case var _ when WithoutBearing.Contains(name):
                break;
            default:
                throw Wrong($"it gives the parameter {name}, which is not supported; supported are service, host, hostaddr, port, user, password, passfile, dbname, options, "
                    + "application_name, connect_timeout, channel_binding, sslmode, sslnegotiation, sslrootcert, sslcert and sslkey");
        }

        string OneOf(params string[] values) => values.Contains(value) ? value : throw Wrong($"{name} is none of {string.Join(", ", values)}");
    }

    private static int ReadPort(ReadOnlySpan<char> text) =>
        int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var port) && port is >= 1 and <= 65535
            ? port
            : throw Wrong("its port is no number from 1 to 65535");

    /// <summary>Undoes percent-encoding; a half-written escape is an error, because libpq says so too.</summary>
    private static string Decode(ReadOnlySpan<char> text, string what)
    {
        for (var i = 0; i < text.Length; i++)
        {
            if (text[i] == '%' && !(i + 2 < text.Length && char.IsAsciiHexDigit(text[i + 1]) && char.IsAsciiHexDigit(text[i + 2])))
            {
                throw Wrong($"{what} holds a '%' that is not followed by two hexadecimal digits");
            }
        }

        return Uri.UnescapeDataString(text);
    }

    private static string? NullIfEmpty(string text) => text.Length == 0 ? null : text;

    private static PgClusterException Wrong(string what) => new(
        Reason.InvalidArgument, $"the connection URI cannot be used: {what} (expected postgresql://user@host:port/database)");
}
