using System.Net;
using PgCluster.Engine.Replication;

namespace PgCluster.Engine.Node;

/// <summary>The request to an agent to create the first server of a new cluster.</summary>
/// <param name="Operation">The operation's id. Only a directory that is marked with it is moved into place or removed.</param>
/// <param name="Locale">initdb's --locale.</param>
/// <param name="Encoding">initdb's --encoding.</param>
/// <param name="Settings">Lines of postgresql.conf.</param>
/// <param name="Access">Lines of pg_hba.conf.</param>
internal sealed record NewServerOrder(
    string Operation, string Locale, string Encoding, IReadOnlyList<string> Settings, IReadOnlyList<string> Access)
{
    /// <summary>The request for one node of a cluster.</summary>
    public static NewServerOrder For(ClusterConfig config, NodeConfig node, string operation, string locale, string encoding) =>
        new NewServerOrder(operation, locale, encoding, SettingsOf(config, node), NewServerAccess.Of(config));

    private static string[] SettingsOf(ClusterConfig config, NodeConfig node) =>
    [
        FormattableString.Invariant($"port = {node.Port}"),

        // Standbys on other hosts inherit these lines with the base backup, so this host's address would be wrong there.
        $"listen_addresses = '{(HostPort.IsLoopback(node.Host) ? node.Host : "*")}'",
        .. NewClusterDefaults.Postgres(config.Nodes.Count),
        .. QuorumCommit(config),
        .. Tls(config),
    ];

    private static string[] Tls(ClusterConfig config) => NewServerAccess.HasTls(config)
        ? ["ssl = on", ConfLine.Format("ssl_cert_file", config.Tls.CertFile), ConfLine.Format("ssl_key_file", config.Tls.KeyFile)]
        : [];

    /// <summary>
    /// Only for mode manual: otherwise the leader writes the list. Every node gets this line; a primary ignores its own name.
    /// </summary>
    private static string[] QuorumCommit(ClusterConfig config) =>
        config.Synchronous.Mode == SynchronousMode.Manual
            && config.Nodes.Where(n => n.MayBeSynchronous).Select(n => n.Name).ToArray() is { Length: > 1 } names
            ? [$"synchronous_standby_names = '{new SynchronousList(SynchronousMethod.Any, 1, names).Text}'"]
            : [];
}

/// <summary>
/// The pg_hba.conf of a new cluster: peer authentication on the Unix socket, and passwords for the configured hosts. Without a password
/// file every connection is trusted, which is acceptable only when all nodes are on one machine.
/// </summary>
internal static class NewServerAccess
{
    /// <summary>True when SQL roles have passwords, that is, when postgres.password_file is set.</summary>
    public static bool HasPasswords(ClusterConfig config) => config.Postgres.PasswordFile.Length > 0;

    /// <summary>True when the nodes verify each other's servers, which then use the agents' certificates from their first start.</summary>
    public static bool HasTls(ClusterConfig config) => config.Tls.Enabled && config.Postgres.CaFile.Length > 0;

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
