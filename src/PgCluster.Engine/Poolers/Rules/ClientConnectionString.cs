using System.Globalization;
using System.Net;

namespace PgCluster.Engine.Poolers;

/// <summary>What an application's connection string contains besides the poolers' addresses. It never contains a password.</summary>
/// <param name="Database">The database's name at the poolers.</param>
/// <param name="User">The application's role; null to leave it to the driver's own settings.</param>
/// <param name="CaFile">Path of the CA's certificate on the client, to verify the poolers; null for the driver's default TLS mode.</param>
internal sealed record ClientLogin(string Database, string? User, string? CaFile)
{
    /// <summary>
    /// True when every pooler keeps prepared statements. Otherwise the string turns them off, where the driver allows that.
    /// </summary>
    public bool PreparedStatements { get; init; }

    /// <summary>The server that the driver must choose among the nodes; null for a string that lists poolers.</summary>
    public DirectTarget? Target { get; init; }
}

internal enum DirectTarget
{
    Primary,

    /// <summary>The primary only if no standby accepts the connection.</summary>
    PreferStandby,
}

/// <summary>
/// Builds a connection string with each site's virtual address, or else with its poolers. Its timeouts follow the leases, so that a client
/// whose pooler's host is lost moves to another pooler. None of them limits the duration of a statement.
/// </summary>
internal static class ClientConnectionString
{
    // Allows three keepalive probes. With fewer, ordinary packet loss would end long statements and idle connections.
    private const int LeastUserTimeoutMs = 3100;

    /// <exception cref="PgClusterException"><see cref="Reason.InvalidConfiguration"/>: the cluster has no pooler.</exception>
    public static string Build(ClientDriver driver, ClusterConfig config, ClientLogin login)
    {
        if (config.Poolers.Count == 0)
        {
            throw new PgClusterException(
                Reason.InvalidConfiguration, $"cluster {config.Name} has no pooler; add [[poolers]] to its configuration, or use -Direct");
        }

        return Build(driver, config, login, PoolerAddresses(config));
    }

    /// <summary>
    /// The addresses of the poolers. A virtual address that follows the primary is left out, because a planned failover would disconnect
    /// its clients. Several PgBouncer processes may share an address (so_reuseport).
    /// </summary>
    public static IEnumerable<HostPort> PoolerAddresses(ClusterConfig config) => config.Poolers
        .Select(pooler => VirtualAddressConfig.PoolerEndPointOf(config.AtSite(config.SiteOf(pooler))) ?? new(pooler.Host, pooler.Port))
        .Distinct();

    /// <summary>Warns if applications may be unable to verify an external certificate for these addresses.</summary>
    public static IEnumerable<string> FindUnnamed(ClusterConfig config, IEnumerable<HostPort> addresses)
    {
        var names = addresses.Select(address => CertificateConfig.NameFor(config, address.Host)).Distinct();
        var unnamed = string.Join(", ", names.Where(name => IPAddress.TryParse(name, out _)));
        if (config.Certificate.IsExternal && unnamed.Length > 0)
        {
            yield return $"Unless the external certificate names {unnamed}, verify-full fails there. "
                + "Set certificate.domain or certificate.names, or replace those addresses by their DNS names.";
        }
    }

    /// <summary>A string for these addresses, in this order. One that has a DNS name in [certificate] is written as that name.</summary>
    public static string Build(ClientDriver driver, ClusterConfig config, ClientLogin login, IEnumerable<HostPort> addresses)
    {
        HostPort[] named = [.. addresses.Select(address => address with { Host = CertificateConfig.NameFor(config, address.Host) })];
        var hosts = string.Join(',', named);
        var connectTimeout = login.Target is null
            ? ConnectTimeoutRule.SecondsAtPoolers(driver, named.Length, config.Failover.PauseExpiry)
            : ConnectTimeoutRule.LoginSeconds;
        return driver switch
        {
            ClientDriver.Libpq => Libpq(hosts, login, connectTimeout, UserTimeoutMs(config.Leader)),
            ClientDriver.Jdbc => Jdbc(hosts, login, connectTimeout),
            ClientDriver.Npgsql => Npgsql(hosts, login, connectTimeout, UserTimeoutMs(config.Leader)),
            _ => throw new ArgumentOutOfRangeException(nameof(driver)),
        };
    }

    /// <summary>
    /// The time without an acknowledgement after which libpq gives up a connection. Without a standby lease it is half of leader.ttl,
    /// because a statement that is sent just before the keepalives expire starts the timeout a second time.
    /// </summary>
    private static long UserTimeoutMs(LeaderConfig leader) => (long)Math.Min(
        leader.Ttl.TotalMilliseconds / 2,
        leader.StandbyLease == TimeSpan.Zero ? double.MaxValue : Math.Max(LeastUserTimeoutMs, leader.StandbyLease.TotalMilliseconds * 2));

    private static string Libpq(string hosts, ClientLogin login, int connectTimeout, long timeoutMs) =>
        $"postgresql://{(login.User is null ? "" : Uri.EscapeDataString(login.User) + "@")}{hosts}/{Escape(login.Database)}?" + Query(
        [
            .. VerifiedTls(login),
            ("target_session_attrs", TargetOf(login, primary: "read-write", preferStandby: "prefer-standby")),
            ("connect_timeout", Number(connectTimeout)),
            ("tcp_user_timeout", Number(timeoutMs)),
            ("keepalives_idle", Number(KeepaliveIdle(timeoutMs))),
            ("keepalives_interval", "1"),
            ("keepalives_count", "3"),
        ]);

    private static string Jdbc(string hosts, ClientLogin login, int connectTimeout) =>
        $"jdbc:postgresql://{hosts}/{Escape(login.Database)}?" + Query(
        [
            ("user", login.User),
            .. VerifiedTls(login),
            ("targetServerType", TargetOf(login, primary: "primary", preferStandby: "preferSecondary")),
            ("connectTimeout", Number(connectTimeout)),
            ("tcpKeepAlive", "true"),
            ("prepareThreshold", login.PreparedStatements ? null : "0"),
        ]);

    private static string Npgsql(string hosts, ClientLogin login, int connectTimeout, long timeoutMs)
    {
        // Npgsql refuses a target with a single host.
        var hasSeveralHosts = hosts.Contains(',', StringComparison.Ordinal);
        (string Name, string? Value)[] settings =
        [
            ("Host", hosts),
            ("Database", login.Database),
            ("Username", login.User),
            ("SSL Mode", login.CaFile is null ? null : "VerifyFull"),
            ("Root Certificate", login.CaFile),
            ("Target Session Attributes", hasSeveralHosts ? TargetOf(login, primary: "primary", preferStandby: "prefer-standby") : null),
            ("Timeout", Number(connectTimeout)),
            ("Command Timeout", "0"),

            // A cancelled wait for a synchronous standby is reported as a successful commit: close the connection instead.
            ("Cancellation Timeout", "-1"),

            // PgBouncer has no GSSAPI encryption, and with it Npgsql sends a cancel request to a lost host twice.
            ("GSS Encryption Mode", "Disable"),
            ("Tcp Keepalive", "true"),
            ("Tcp Keepalive Time", Number(KeepaliveIdle(timeoutMs))),
            ("Tcp Keepalive Interval", "1"),

            // In a transaction pool, DISCARD ALL would reset an arbitrary server connection.
            ("No Reset On Close", login.Target is null ? "true" : null),
            ("Max Auto Prepare", login.PreparedStatements ? null : "0"),
        ];
        return string.Join(';', settings.Where(s => s.Value is not null).Select(s => $"{s.Name}={Quote(s.Value!)}"));
    }

    /// <summary>The driver's word for the login's target; null for a string that lists poolers.</summary>
    private static string? TargetOf(ClientLogin login, string primary, string preferStandby) => login.Target switch
    {
        DirectTarget.Primary => primary,
        DirectTarget.PreferStandby => preferStandby,
        _ => null,
    };

    private static (string, string?)[] VerifiedTls(ClientLogin login) =>
        login.CaFile is null ? [] : [("sslmode", "verify-full"), ("sslrootcert", login.CaFile)];

    /// <summary>The idle time before the first keepalive probe, in seconds: two fifths of the user timeout, and at least 1.</summary>
    private static long KeepaliveIdle(long timeoutMs) => Math.Max(1, timeoutMs * 2 / 5000);

    private static string Query((string Name, string? Value)[] parameters) => string.Join(
        '&', parameters.Where(p => p.Value is not null).Select(p => $"{p.Name}={string.Join('/', p.Value!.Split('/').Select(Escape))}"));

    private static string Escape(string value) => Uri.EscapeDataString(value);

    private static string Quote(string value) => value.Any(c => char.IsWhiteSpace(c) || c is ';' or '=' or '\'' or '"')
        ? $"\"{value.Replace("\"", "\"\"", StringComparison.Ordinal)}\""
        : value;

    private static string Number(long value) => value.ToString(CultureInfo.InvariantCulture);
}
