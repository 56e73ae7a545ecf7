using static PgCluster.Engine.Configuration.ConfigKinds;

namespace PgCluster.Engine.Configuration;

/// <summary>Access to the REST API of Patroni.</summary>
internal sealed record PatroniConfig
{
    public ConfigList<string> Urls { get; init; } = [];

    public string User { get; init; } = "";

    public string PasswordFile { get; init; } = "";

    public string CaFile { get; init; } = "";

    public string CertFile { get; init; } = "";

    public string KeyFile { get; init; } = "";

    public TimeSpan Timeout { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>Returns a password that the caller has in memory, in place of <see cref="PasswordFile"/>; null for none.</summary>
    public Func<string>? ReadPassword { get; init; }

    /// <summary>
    /// The scheme of <see cref="Urls"/> applies to every member, so that no member can make a client send a password in clear text.
    /// </summary>
    public bool UsesTls => Urls is [var first, ..] && new Uri(first).Scheme == Uri.UriSchemeHttps;

    public static TableSection<PatroniConfig> Section() => new("patroni",
        "Access to the REST API of Patroni, if cluster.manager is \"patroni\", and for Initialize-PgCluster -FromPatroni.",
        c => c.Patroni, (c, s) => c with { Patroni = s })
    {
        { "urls", PatroniUrls, p => p.Urls, (p, v) => p with { Urls = v },
            "URLs of the REST API of one or more members. The other members are discovered, and use the same scheme." },
        { "user", Text, p => p.User, (p, v) => p with { User = v }, "User name of restapi.authentication. Empty if Patroni has none." },
        { "password_file", OptionalPath, p => p.PasswordFile, (p, v) => p with { PasswordFile = v },
            "File that contains the password of patroni.user." },
        { "ca_file", OptionalPath, p => p.CaFile, (p, v) => p with { CaFile = v },
            "PEM file with the CA that signed Patroni's certificates. Empty to use the system's trusted CAs." },
        { "cert_file", OptionalPath, p => p.CertFile, (p, v) => p with { CertFile = v },
            "PEM file with the client certificate, for restapi.verify_client." },
        { "key_file", OptionalPath, p => p.KeyFile, (p, v) => p with { KeyFile = v },
            "PEM file with the private key of patroni.cert_file." },
        { "timeout", Duration(), p => p.Timeout, (p, v) => p with { Timeout = v },
            "Timeout of one request, except for a planned failover." },
    };

    public IEnumerable<ConfigViolation> Check(ClusterConfig config)
    {
        if (Urls.Select(url => new Uri(url).Scheme).Distinct().Count() > 1)
        {
            yield return new(["patroni.urls"], "patroni.urls contains both http and https URLs; use one scheme for all members");
        }

        if (config.Manager.Has(ManagerCapability.Agents))
        {
            yield break;
        }

        if (Urls.Count == 0)
        {
            yield return new(
                ["cluster.manager", "patroni.urls"], "cluster.manager is \"patroni\", but patroni.urls is empty; list at least one member");
        }

        if (config.Nodes.Count > 0)
        {
            yield return new(
                ["cluster.manager", "nodes[0].name"],
                "cluster.manager is \"patroni\", so the nodes are read from Patroni; remove [[nodes]], and set poolers.keeper");
        }

        if (config.Notifications.Count > 0)
        {
            yield return new(
                ["cluster.manager", "notifications[0].name"],
                "cluster.manager is \"patroni\", so no agent could send notifications; remove [[notifications]]");
        }
    }
}
