using System.Net;

namespace PgCluster.Engine.Access;

/// <summary>
/// The pg_hba.conf of a new cluster: peer authentication on the Unix socket, and passwords for the configured hosts. Without a password
/// file every connection is trusted, which is acceptable only when all nodes are on one machine.
/// </summary>
internal static class NewServerAccess
{
    /// <summary>True when SQL roles have passwords, that is, when postgres.password_file is set.</summary>
    public static bool HasPasswords(ClusterConfig config) => config.Postgres.PasswordFile.Length > 0;

    /// <summary>True when the servers present a certificate from their first start: an external one, or that of their agents.</summary>
    public static bool HasTls(ClusterConfig config) =>
        config.Certificate.IsExternal || (config.Tls.Enabled && config.Postgres.CaFile.Length > 0);

    /// <summary>The lines for postgres.allow_from, which PgBouncer reads in the same way.</summary>
    public static IEnumerable<string> OfApplications(ClusterConfig config, bool tls) =>
        config.Postgres.AllowFrom.Select(network => $"{(tls ? "hostssl" : "host")} all all {HostPort.NetworkOf(network)} scram-sha-256");

    /// <summary>The lines that admit a host's agent and standby, to be added to an existing pg_hba.conf.</summary>
    public static IEnumerable<string> OfMember(PostgresConfig config, string host) =>
    [
        $"host all {Quote(config.User)} {Address(host)} scram-sha-256",
        $"host replication {Quote(config.ReplicationUser)} {Address(host)} scram-sha-256",
    ];

    /// <summary>The line that admits a host's pooler, to be added to an existing pg_hba.conf.</summary>
    public static string OfPooler(string host) => $"host all all {Address(host)} scram-sha-256";

    /// <summary>All lines of the file.</summary>
    public static IReadOnlyList<string> Of(ClusterConfig config)
    {
        var method = HasPasswords(config) ? "scram-sha-256" : "trust";
        var nodes = config.Nodes.Select(n => n.Host).Prepend("::1").Prepend("127.0.0.1").Select(Address).Distinct(StringComparer.Ordinal)
            .ToArray();
        var poolers = config.Poolers.Select(p => p.Host).Select(Address).Except(nodes, StringComparer.Ordinal).ToArray();
        return
        [
            $"local all all {(HasPasswords(config) ? "peer" : "trust")}",
            .. nodes.Concat(poolers).Select(host => $"host all all {host} {method}"),
            .. nodes.Select(host => $"host replication {Quote(config.Postgres.ReplicationUser)} {host} {method}"),
            .. OfApplications(config, HasTls(config)),
        ];
    }

    public static string Address(string host) => IPAddress.TryParse(host, out var address)
        ? $"{address}/{(address.AddressFamily == System.Net.Sockets.AddressFamily.InterNetworkV6 ? "128" : "32")}"
        : host;

    public static string Quote(string role) => $"\"{role.Replace("\"", "\"\"", StringComparison.Ordinal)}\"";
}
