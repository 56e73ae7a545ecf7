using PgCluster.Engine.Configuration;

namespace PgCluster.Engine.Rules;

/// <summary>The content of the files that <c>pgcluster host setup</c> derives from the configuration.</summary>
internal static class HostTexts
{
    public const int EtcdPeerPort = 2380;

    /// <summary>The folder with etcd's own copies of the certificate files.</summary>
    public const string EtcdFolder = "/etc/etcd";

    private const string Generated = "# Written by pgcluster host setup, which replaces this file. Use systemctl edit for other settings.";

    /// <summary>With Debian's Type=notify, the start of etcd waits for a quorum, and the agent's start would wait with it.</summary>
    public static string EtcdUnit => Lines(Generated, "[Service]", "Type=exec", "Restart=always", "RestartSec=1");

    public static string PoolerUnit => Lines(Generated, "[Service]", "LimitNOFILE=65536", "Restart=always", "RestartSec=1");

    public static string AgentEnvironment => Lines("# Variables of PgCluster's units.", "PGCLUSTER_LOG_FORMAT=text");

    public static string AgentUnit(NodeConfig node) => Lines(
        Generated, "[Unit]", $"RequiresMountsFor=\"{node.DataDirectory.Replace("%", "%%", StringComparison.Ordinal)}\"",
        "[Service]", $"Environment=PGCLUSTER_NODE={node.Name}");

    public static string EtcdSettings(HostRoles host)
    {
        var client = host.EtcdMembers[host.Node.Name];
        string[] tls =
        [
            "CLIENT_CERT_AUTH=true", $"TRUSTED_CA_FILE={EtcdFolder}/ca.pem", $"CERT_FILE={EtcdFolder}/host.pem",
            $"KEY_FILE={EtcdFolder}/host.key"
        ];
        return Lines(
        [
            "# Created by pgcluster host setup, which does not change this file again.",
            $"ETCD_NAME={host.Node.Name}",
            $"ETCD_DATA_DIR={EtcdDataDirectory(host.Config.Name)}",
            $"ETCD_INITIAL_CLUSTER={string.Join(',', host.EtcdMembers.Select(member => $"{member.Key}={Peer(member.Value)}"))}",
            $"ETCD_LISTEN_CLIENT_URLS={Origin(client)}",
            $"ETCD_ADVERTISE_CLIENT_URLS={Origin(client)}",
            $"ETCD_LISTEN_PEER_URLS={Peer(client)}",
            $"ETCD_INITIAL_ADVERTISE_PEER_URLS={Peer(client)}",
            .. client.Scheme == Uri.UriSchemeHttps ? tls.SelectMany(setting => (string[])["ETCD_" + setting, "ETCD_PEER_" + setting]) : [],
            .. NewClusterDefaults.Etcd.Select(option => $"ETCD_{option.Flag.Replace('-', '_').ToUpperInvariant()}={option.Value}"),
            "ETCD_LOG_OUTPUTS=stderr",
        ]);

        static string Origin(Uri url) => url.GetLeftPart(UriPartial.Authority);

        static string Peer(Uri url) => Origin(new UriBuilder(url) { Port = EtcdPeerPort }.Uri);
    }

    public static string EtcdDataDirectory(string cluster) => "/var/lib/etcd/" + cluster;

    public static string PoolerAccess(ClusterConfig config) =>
        Lines(
            [
                "# The clients that PgBouncer admits. Reload PgBouncer after a change.",
                .. NewServerAccess.OfApplications(config, config.Tls.Enabled)
            ]);

    /// <summary>A line of PgBouncer's auth_file.</summary>
    public static string PoolerUser(string role, string password) => $"{Quoted(role)} {Quoted(password)}\n";

    private static string Quoted(string text) => $"\"{text.Replace("\"", "\"\"", StringComparison.Ordinal)}\"";

    private static string Lines(params string[] lines) => string.Join('\n', lines) + "\n";
}
