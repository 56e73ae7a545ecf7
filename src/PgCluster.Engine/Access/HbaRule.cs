using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Numerics;
using System.Text.RegularExpressions;

namespace PgCluster.Engine.Access;

/// <summary>A rule of pg_hba.conf. Names keep their quotes, because a quoted keyword is an ordinary name.</summary>
/// <param name="Address">A network with its prefix length, a host name or a keyword; empty for the type local.</param>
/// <param name="Method">The authentication method, followed by its options.</param>
internal sealed partial record HbaRule(string Type, string Database, string User, string Address, string Method)
{
    private const string Form = "expected TYPE DATABASE USER ADDRESS METHOD, for example: hostssl app app 10.0.0.0/24 scram-sha-256";
    private const string MapOption = "map=";

    private static readonly string[] Types = ["local", "host", "hostssl", "hostnossl", "hostgssenc", "hostnogssenc"];

    private static readonly string[] Methods =
    [
        "scram-sha-256", "md5", "password", "trust", "reject", "cert", "peer", "ident", "gss", "sspi", "ldap", "radius", "pam", "bsd",
        "oauth",
    ];

    /// <summary>The comment at the end of the line; empty for none.</summary>
    public string Comment { get; init; } = "";

    public bool Rejects => Method == "reject";

    /// <summary>True if the rule requires the role's password, and nothing else.</summary>
    public bool UsesPassword => Method is "scram-sha-256" or "md5" or "password";

    /// <summary>
    /// The five fields for <see cref="AccessFacts.Rules"/>. The method's options may be secret, and are replaced by "...".
    /// </summary>
    public string[] Fields => [Type, Database, User, Address, Method.Split(' ') is [var name, _, ..] ? name + " ..." : Method];

    /// <summary>The host that the rule names; null for a network, a keyword or a suffix.</summary>
    public string? HostName =>
        Address is "" or "all" or "samehost" or "samenet" or ['.', ..] || Address.Contains('/', StringComparison.Ordinal) ? null : Address;

    /// <summary>The user name map of the option map=; null for none.</summary>
    public string? MapName => HbaFile.Items(Method).Select(HbaFile.Unquote)
        .LastOrDefault(option => option.StartsWith(MapOption, StringComparison.Ordinal))?[MapOption.Length..];

    /// <summary>The line without its comment, which identifies the rule.</summary>
    public string Text => string.Join(' ', new[] { Type, Database, User, Address, Method }.Where(part => part.Length > 0));

    /// <summary>The inverse of <see cref="Fields"/>.</summary>
    public static HbaRule Of(string[] fields) =>
        new(Type: fields[0], Database: fields[1], User: fields[2], Address: fields[3], Method: fields[4]);

    /// <summary>Parses every rule of a file.</summary>
    /// <exception cref="FormatException">The message names the line.</exception>
    public static IReadOnlyList<HbaRule> ParseFile(string text)
    {
        var rules = new List<HbaRule>();
        foreach (var (number, line) in HbaFile.Lines(text).Where(line => HbaFile.Split(line.Text).Fields.Length > 0))
        {
            try
            {
                var (fields, comment) = HbaFile.Split(line);
                rules.Add(Parse(string.Join(' ', fields)) with { Comment = HbaFile.CleanComment(comment) });
            }
            catch (FormatException e)
            {
                throw new FormatException(string.Create(CultureInfo.InvariantCulture, $"line {number}: {e.Message}"), e);
            }
        }

        return rules;
    }

    /// <exception cref="FormatException">The message does not quote options, which may be secret.</exception>
    public static HbaRule Parse(string line)
    {
        if (!line.All(HbaFile.IsText) || line.TrimEnd().EndsWith('\\'))
        {
            throw new FormatException("a rule must be one line of UTF-8 text");
        }

        var (words, comment) = HbaFile.Split(line);
        if (words.Any(word => word.Count('"') % 2 == 1))
        {
            throw new FormatException("a double quote is not closed");
        }

        var fields = new Queue<string>(words);
        var type = HbaFile.Unquote(Next()).ToLowerInvariant();
        if (!Types.Contains(type))
        {
            throw new FormatException(type.StartsWith("include", StringComparison.Ordinal)
                ? "include directives are not supported; copy the included rules into the file"
                : $"unknown connection type '{type}'; {Form}");
        }

        var database = Names(Next());
        var user = Names(Next());
        var address = type == "local" ? "" : AddressOf(Next(), fields);
        var method = HbaFile.Unquote(Next()).ToLowerInvariant();
        if (!Methods.Contains(method))
        {
            throw new FormatException(
                $"unknown authentication method '{method.Split('=')[0]}'; the methods are {string.Join(", ", Methods)}");
        }

        // The remaining fields are the method's options. Outside quotes, a space, a comma or a # ends a value. The rest of a password would
        // then be another option or a comment, neither of which is masked.
        var hasBareWord = fields.SelectMany(HbaFile.Items).Any(option => !option.Contains('=', StringComparison.Ordinal));
        var hasCutValue = fields.Count > 0 && line.Contains(fields.Last() + "#", StringComparison.Ordinal);
        if (hasBareWord || hasCutValue)
        {
            throw new FormatException("each option must be NAME=VALUE; put a value that contains a space, a comma or # in double quotes");
        }

        return new(type, database, user, address, string.Join(' ', [method, .. fields])) { Comment = comment };

        string Next() => fields.TryDequeue(out var field) ? field : throw new FormatException($"the rule is incomplete; {Form}");
    }

    public override string ToString() => Comment.Length > 0 ? $"{Text} # {Comment}" : Text;

    private static string Names(string list) => HbaFile.Items(list).Any(name => name.StartsWith('@'))
        ? throw new FormatException("lists in files (@name) are not supported; write the names into the rule")
        : list;

    /// <summary>
    /// Validates an address, and returns an IP address as a network with its prefix length. PostgreSQL itself takes a mistyped address such
    /// as 10.0.0.300 for a host name, and reports no error.
    /// </summary>
    private static string AddressOf(string text, Queue<string> following)
    {
        // In quotes, a keyword would be a host name.
        if (HbaFile.Unquote(text) is not ("all" or "samehost" or "samenet") and var bare)
        {
            text = bare;
        }

        var host = text.Split('/')[0];
        var hasSlash = host != text;
        var isMeantAsIpAddress = host.Contains(':', StringComparison.Ordinal) || host.All(c => char.IsAsciiDigit(c) || c == '.');
        if (!isMeantAsIpAddress)
        {
            return !hasSlash && HostPattern().IsMatch(text)
                ? text
                : throw new FormatException($"'{text}' is not a network or a host name");
        }

        // .NET also parses short forms such as 10.1, so an IPv4 address must equal its canonical text.
        if (!IPAddress.TryParse(host, out var address)
            || (address.AddressFamily == AddressFamily.InterNetwork && address.ToString() != host))
        {
            throw new FormatException($"'{host}' is not a valid IP address");
        }

        var bits = address.GetAddressBytes().Length * 8;
        if (!hasSlash)
        {
            // The next field may be a network mask, as in "10.0.0.0 255.255.255.0". Without one, the address is a single host.
            var mask = following.TryPeek(out var next) && IPAddress.TryParse(next, out _) ? IPAddress.Parse(following.Dequeue()) : null;
            return string.Create(CultureInfo.InvariantCulture, $"{address}/{(mask is null ? bits : PrefixOf(mask))}");
        }

        return int.TryParse(text.AsSpan(host.Length + 1), NumberStyles.None, CultureInfo.InvariantCulture, out var prefix) && prefix <= bits
            ? string.Create(CultureInfo.InvariantCulture, $"{address}/{prefix}")
            : throw new FormatException($"'{text}' has an invalid prefix length");
    }

    private static int PrefixOf(IPAddress mask)
    {
        var bytes = mask.GetAddressBytes();
        var ones = bytes.Sum(b => BitOperations.PopCount(b));
        return Enumerable.Range(0, ones).All(bit => (bytes[bit / 8] & (0x80 >> (bit % 8))) != 0)
            ? ones
            : throw new FormatException($"the network mask {mask} is not contiguous");
    }

    [GeneratedRegex(@"^[\w.-]+$")]
    private static partial Regex HostPattern();
}
