using PgCluster.Engine.Access;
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

    private static string[] Tls(ClusterConfig config)
    {
        if (!NewServerAccess.HasTls(config))
        {
            return [];
        }

        var (certificate, key, _) = config.Presented;
        return ["ssl = on", ConfLine.Format("ssl_cert_file", certificate), ConfLine.Format("ssl_key_file", key)];
    }

    /// <summary>
    /// The initial synchronous_standby_names for synchronous.mode = manual. In the other modes, the leader writes that setting. The
    /// standbys inherit the line with their base backups, so it lists every eligible node. A primary's own name in it has no effect.
    /// </summary>
    private static string[] QuorumCommit(ClusterConfig config) =>
        config.Synchronous.Mode == SynchronousMode.Manual
            && config.Nodes.Where(n => n.MayBeSynchronous).Select(n => n.Name).ToArray() is { Length: > 1 } names
            ? [$"synchronous_standby_names = '{new SynchronousList(SynchronousMethod.Any, 1, names).Text}'"]
            : [];
}
