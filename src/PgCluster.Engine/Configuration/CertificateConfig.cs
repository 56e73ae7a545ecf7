using System.Net;
using static PgCluster.Engine.Configuration.ConfigKinds;

namespace PgCluster.Engine.Configuration;

/// <summary>
/// The certificate that the servers and poolers present to applications. It is the host's own from [tls], unless these files name an
/// <i>external</i> one, which another CA has issued. That CA gives no access to the agents or to etcd.
/// </summary>
internal sealed record CertificateConfig
{
    /// <summary>The directory of <see cref="AcceptedFile"/>, which belongs to the daemons' user.</summary>
    public const string AcceptedFolder = "/var/lib/pgcluster-certificate";

    public string CertFile { get; init; } = "";

    public string KeyFile { get; init; } = "";

    public string CaFile { get; init; } = "";

    /// <summary>The DNS names of the cluster as a whole.</summary>
    public ConfigList<string> Names { get; init; } = [];

    /// <summary>The DNS domain in which each host has its name; empty for none.</summary>
    public string Domain { get; init; } = "";

    /// <summary>False if the poolers accept any certificate of the other CA from a server.</summary>
    public bool VerifyAddress { get; init; } = true;

    public bool IsExternal => CertFile.Length > 0;

    /// <summary>
    /// The verified copy of the certificate and its key, which the servers and poolers read. It is named after <see cref="CertFile"/>, so
    /// that daemons with the old and the new configuration never write the same copy from different files.
    /// </summary>
    public string AcceptedFile => $"{AcceptedFolder}/{CertFile.TrimStart('/').Replace('/', '-')}";

    private static NamesKind DnsNames => new(
        "DNS names", "distinct DNS names with a domain, such as [\"db.example.com\"], or an empty array", IsQualifiedName);

    private static TextKind<string> OptionalDomain => new(
        "DNS domain", "a domain such as \"example.com\", or an empty string for none",
        (text, _) => text.Length == 0 || IsQualifiedName("host." + text) ? new(text) : null, text => text);

    public static TableSection<CertificateConfig> Section() => new("certificate",
        "The certificate that PostgreSQL and PgBouncer present to applications. Without the three files, it is that of [tls].",
        c => c.Certificate, (c, s) => c with { Certificate = s })
    {
        { "cert_file", OptionalPath, c => c.CertFile, (c, v) => c with { CertFile = v },
            "PEM file with a certificate of another CA, followed by its intermediate certificates. A renewed file takes effect "
                + "automatically." },
        { "key_file", OptionalPath, c => c.KeyFile, (c, v) => c with { KeyFile = v },
            "PEM file with the unencrypted private key of certificate.cert_file." },
        { "ca_file", OptionalPath, c => c.CaFile, (c, v) => c with { CaFile = v },
            "PEM file with the root CA of certificate.cert_file. It takes the place of postgres.ca_file." },
        { "verify_address", TrueOrFalse, c => c.VerifyAddress, (c, v) => c with { VerifyAddress = v },
            "The poolers require that certificate.cert_file names the server's address. With false, they accept every server that has a "
                + "certificate of that CA." },
        { "names", DnsNames, c => c.Names, (c, v) => c with { Names = v },
            "DNS names of the whole cluster, for which every host's certificate is valid. The first stands for the virtual address." },
        { "domain", OptionalDomain, c => c.Domain, (c, v) => c with { Domain = v },
            "Domain in which each node and pooler has the DNS name NAME.DOMAIN. Its certificate and connection strings have that name." },
    };

    /// <summary>The DNS names for which the certificate of a node or of a pooler's host must be valid, its own name first.</summary>
    public IReadOnlyList<string> NamesOf(string host) => Domain.Length == 0 ? Names : [$"{host}.{Domain}", .. Names];

    /// <summary>The DNS name that applications use for an address; the address itself if it has none.</summary>
    public static string NameFor(ClusterConfig config, string address)
    {
        var certificate = config.Certificate;
        string[] shared = [.. config.Sites.Select(site => site.VirtualAddress).Append(config.VirtualAddress.Ip).Where(ip => ip.Length > 0)];
        if (shared.Contains(address))
        {
            // With an address for each site, it is unknown which of them the name resolves to.
            return shared.Length == 1 && certificate.Names is [var name, ..] ? name : address;
        }

        var host = config.Nodes.FirstOrDefault(node => node.Host == address)?.Name
            ?? config.Poolers.FirstOrDefault(pooler => pooler.Host == address && pooler.Node.Length == 0)?.Name;
        var hasName = host is not null && certificate.Domain.Length > 0 && IPAddress.TryParse(address, out _);
        return hasName ? $"{host}.{certificate.Domain}" : address;
    }

    /// <summary>The agents grant privileges by the names in a certificate, so a DNS name must not be that of another holder.</summary>
    public IEnumerable<ConfigViolation> Check(ClusterConfig config)
    {
        string[] hosts = [.. config.Nodes.Select(node => node.Name), .. config.Poolers.Select(pooler => pooler.Name)];
        string[] identities =
        [
            .. hosts, .. config.Tls.Operators, .. config.Nodes.SelectMany(node => new[] { node.Host, node.Agent.Host }),
            .. config.Poolers.Select(pooler => pooler.Keeper.Host),
        ];
        foreach (var name in Names.Intersect(identities, StringComparer.OrdinalIgnoreCase))
        {
            yield return new(
                ["certificate.names"],
                $"certificate.names contains {TomlText.Quote(name)}, which names a host or an operator; list only names of the cluster");
        }

        // The agents and the standbys tell a server from another holder of that CA's certificates by channel binding.
        if (IsExternal && config.Postgres is { CaFile.Length: > 0, Authentication: not ServerAuthentication.Scram })
        {
            yield return new(
                ["certificate.cert_file", "postgres.authentication"],
                "with certificate.cert_file, the agents verify the servers by channel binding; set postgres.authentication = \"scram\"");
        }

        if (Domain.Length == 0)
        {
            yield break;
        }

        foreach (var name in hosts.Select(host => $"{host}.{Domain}").Distinct())
        {
            if (!IsQualifiedName(name) || hosts.Concat(config.Tls.Operators).Contains(name, StringComparer.OrdinalIgnoreCase))
            {
                yield return new(
                    ["certificate.domain"],
                    $"with certificate.domain, {TomlText.Quote(name)} is no valid DNS name, or names another host or an operator; "
                        + "remove that option, and use certificate.names");
            }
        }
    }

    private static bool IsQualifiedName(string text) =>
        text.Split('.') is [_, _, ..] labels && labels.All(IsLabel) && !IPAddress.TryParse(text, out _);

    private static bool IsLabel(string text) =>
        text is [not '-', ..] and [.., not '-'] && text.Length < 64 && text.All(c => char.IsAsciiLetterOrDigit(c) || c == '-');
}
