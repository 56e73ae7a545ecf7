using System.Globalization;
using PgCluster.Engine.Configuration;

namespace PgCluster.Engine.Rules;

/// <summary>The cluster that <c>New-PgCluster</c> sets up. Its configuration file serves the hosts and the workstation alike.</summary>
/// <param name="IsAdopted">True when the servers exist already. They keep their roles, certificates and synchronous settings.</param>
internal sealed record ClusterBlueprint(
    string Name, string Database, int PostgresVersion, IReadOnlyList<string> AllowFrom, IReadOnlyList<PlannedNode> Nodes, bool IsAdopted)
{
    /// <summary>The name in the workstation's certificate.</summary>
    public const string Operator = "operator";

    public const string ApplicationRole = "app";

    /// <summary>The role that an adoption creates for the agents and for replication.</summary>
    public const string AgentRole = "pgcluster";

    public const int PostgresPort = 5432;
    public const int PoolerPort = 6432;
    public const int EtcdPort = 2379;

    /// <summary>The roles that get a password.</summary>
    public IReadOnlyList<string> Roles => IsAdopted ? [AgentRole] : ["postgres", "replicator", ApplicationRole];

    /// <summary>Three or five: an even number of members survives no more failures than one fewer.</summary>
    public static int EtcdMembers(int nodes) => nodes >= 5 ? 5 : 3;

    public static string DataDirectoryOf(string cluster) => "/var/lib/postgresql/" + cluster;

    public static string BinDirectoryOf(int version) => string.Create(CultureInfo.InvariantCulture, $"/usr/lib/postgresql/{version}/bin");

    public string ToToml()
    {
        var endpoints = Nodes.Take(EtcdMembers(Nodes.Count)).Select(node => $"https://{new HostPort(node.Address, EtcdPort)}");
        var servers = IsAdopted
            ? $"""
              user = "{AgentRole}"
              replication_user = "{AgentRole}"
              """
            : $"""
              replication_user = "replicator"
              authentication = "scram"
              ca_file = "tls/ca.pem"

              [synchronous]
              mode = "{NewClusterDefaults.Synchronous.Mode.ToString().ToLowerInvariant()}"
              """;
        return $"""
            # Use the same file on the hosts (in /etc/pgcluster) and on the workstation. Relative paths start at its directory.
            [cluster]
            name = {TomlText.Quote(Name)}

            [etcd]
            endpoints = {List(endpoints)}
            ca_file = "etcd/ca.pem"
            cert_file = "etcd/host.pem"
            key_file = "etcd/host.key"

            [tls]
            ca_file = "tls/ca.pem"
            cert_file = "tls/host.pem"
            key_file = "tls/host.key"
            operators = ["{Operator}"]

            [leader]
            failsafe = {(NewClusterDefaults.Leader.Failsafe ? "true" : "false")}
            standby_lease = "{DurationText.Format(NewClusterDefaults.Leader.StandbyLease)}"

            [postgres]
            bin_directory = "{BinDirectoryOf(PostgresVersion)}"
            database = {TomlText.Quote(Database)}
            password_file = "pgpass"
            allow_from = {List(AllowFrom)}
            {servers}
            {string.Concat(Nodes.Select(node => node.ToToml() + PoolerBeside(node)))}
            """.ReplaceLineEndings("\n");
    }

    private static string PoolerBeside(PlannedNode node) => $"""

        [[poolers]]
        name = "{node.Name}"
        host = "{node.Address}"
        node = "{node.Name}"
        socket_directory = "/var/run/postgresql"

        """;

    private static string List(IEnumerable<string> items) => $"[{string.Join(", ", items.Select(TomlText.Quote))}]";
}

/// <summary>A node for the configuration file.</summary>
/// <param name="ConfigFile">postgresql.conf where it is outside the data directory; otherwise null.</param>
internal sealed record PlannedNode(string Name, string Address, int Port, string DataDirectory, string? ConfigFile)
{
    public HostPort Agent => new(Address, NodeConfig.UsualAgentPort);

    public HostPort Http => new(Address, NodeConfig.UsualHttpPort);

    public string ToToml() => string.Create(CultureInfo.InvariantCulture, $"""

        [[nodes]]
        name = "{Name}"
        host = "{Address}"
        port = {Port}
        agent = "{Agent}"
        http = "{Http}"
        data_directory = {TomlText.Quote(DataDirectory)}
        {(ConfigFile is null ? "" : $"config_file = {TomlText.Quote(ConfigFile)}\n")}
        """).ReplaceLineEndings("\n");
}
