using System.Text;
using PgCluster.Engine.Access;

namespace PgCluster.Hosts;

/// <summary>The cluster that <c>New-PgCluster</c> sets up. Its configuration file serves the hosts and the workstation alike.</summary>
/// <param name="IsAdopted">True when the servers exist already. They keep their roles, certificates and synchronous standbys.</param>
internal sealed record ClusterBlueprint(
    string Name, string Database, int PostgresVersion, IReadOnlyList<string> AllowFrom, IReadOnlyList<PlannedNode> Nodes, bool IsAdopted)
{
    public const string Heading = "# Edit this file on the workstation, and run Update-PgCluster. Relative paths start at its directory.";

    /// <summary>The name in the workstation's certificate.</summary>
    public const string Operator = "operator";

    public const string ApplicationRole = "app";

    /// <summary>The role that an adoption creates for the agents and for replication.</summary>
    public const string AgentRole = "pgcluster";

    public const int PostgresPort = 5432;
    public const int PoolerPort = 6432;

    /// <summary>An external program gets no defaults. The tables that record it come from another source.</summary>
    public OwnershipConfig Ownership { get; init; } = new();

    public WitnessConfig? Witness { get; init; }

    public string? VirtualAddress { get; init; }

    /// <summary>The options of [backup], with their values in the syntax of TOML.</summary>
    public IReadOnlyDictionary<string, string> Backup { get; init; } = new Dictionary<string, string>();

    /// <summary>True when the data comes from a backup, with the roles of its applications.</summary>
    public bool IsRestored { get; init; }

    /// <summary>The roles that get a password.</summary>
    public IReadOnlyList<string> Roles
    {
        get
        {
            string[] own = IsAdopted ? [AgentRole, ProbeRole.Name] : ["postgres", "replicator", ProbeRole.Name];
            return IsAdopted || IsRestored ? own : [.. own, ApplicationRole];
        }
    }

    /// <summary>Three or five: an even number of members survives no more failures than one fewer.</summary>
    public static int EtcdMembers(int nodes) => nodes >= 5 ? 5 : 3;

    public static string DataDirectoryOf(string cluster) => $"{HostPlatform.Paths.PostgresHome}/{cluster}";

    public string ToToml()
    {
        // Adopted servers with standbys get no [synchronous] table, so that they keep their synchronous_standby_names.
        var synchronous = IsAdopted && Nodes.Count > 1
            ? ""
            : $"\n\n[synchronous]\nmode = \"{NewClusterDefaults.Synchronous.Mode.ToString().ToLowerInvariant()}\"";
        var loginOptions = IsAdopted
            ? $"""
              user = "{AgentRole}"
              replication_user = "{AgentRole}"
              """
            : """
              replication_user = "replicator"
              authentication = "scram"
              ca_file = "tls/ca.pem"
              """;
        return $"""
            {Heading}
            [cluster]
            name = {TomlText.Quote(Name)}
            {(Ownership.OwnsEtcd ? EtcdTable() : "")}
            [tls]
            ca_file = "tls/ca.pem"
            cert_file = "tls/host.pem"
            key_file = "tls/host.key"
            operators = ["{Operator}"]
            data_loss_operators = ["{Operator}"]
            limit_proxies = true

            [leader]
            failsafe = {(NewClusterDefaults.Leader.Failsafe ? "true" : "false")}
            standby_lease = "{DurationText.Format(NewClusterDefaults.Leader.StandbyLease)}"

            [postgres]
            bin_directory = "{HostPlatform.Paths.BinDirectoryOf(PostgresVersion)}"
            database = {TomlText.Quote(Database)}
            password_file = "pgpass"
            allow_from = {ConfigDocument.List(AllowFrom)}
            {loginOptions}{synchronous}
            {HostTables()}{FeatureTables()}
            """.ReplaceLineEndings("\n");
    }

    public static string PoolerBeside(string node, string address, int port = PoolerPort)
    {
        var portLine = port == PoolerPort ? "" : Invariant($"port = {port}\n");
        return PoolerTable(node, address, $"{portLine}node = {TomlText.Quote(node)}");
    }

    public static string SeparatePooler(string name, string address) =>
        PoolerTable(name, address, $"keeper = {TomlText.Quote(new HostPort(address, NodeConfig.UsualAgentPort).ToString())}");

    public static string WitnessTable(WitnessConfig witness) => $"""

        [[witnesses]]
        name = "{witness.Name}"
        host = "{witness.Host}"

        """;

    private string EtcdTable() => $"""

        [etcd]
        endpoints = {ConfigDocument.List(EtcdEndpoints())}
        ca_file = "etcd/ca.pem"
        cert_file = "etcd/host.pem"
        key_file = "etcd/host.key"

        """;

    /// <summary>The members are the witness, and as many of the first nodes as are needed.</summary>
    private IEnumerable<string> EtcdEndpoints()
    {
        string[] witnesses = Witness is null ? [] : [Witness.Host];
        var memberCount = EtcdMembers(Nodes.Count + witnesses.Length);
        var nodes = Nodes.Select(node => node.Address).Take(memberCount - witnesses.Length);
        return nodes.Concat(witnesses).Select(address => EtcdPlacement.Origin(EtcdPlacement.UrlOf(address, EtcdConfig.UsualClientPort)));
    }

    private string HostTables()
    {
        // A single server is adopted in order to move it to new hosts, which form another site.
        var site = Nodes.Count == 1 ? $"site = \"{SiteConfig.Origin}\"\n" : "";
        var nodes = string.Concat(Nodes.Select(node => node.ToToml() + site + PoolerOf(node)));
        return Witness is null ? nodes : nodes + WitnessTable(Witness);

        string PoolerOf(PlannedNode node) => Ownership.OwnsPoolers ? PoolerBeside(node.Name, node.Address) : "";
    }

    private string FeatureTables()
    {
        var text = new StringBuilder();
        if (VirtualAddress is not null)
        {
            text.Append("\n[virtual_address]\nip = ").Append(TomlText.Quote(VirtualAddress)).Append('\n');
        }

        if (Backup.Count > 0)
        {
            text.Append("\n[backup]\n");
            text.AppendJoin("", Backup.Select(option => $"{option.Key} = {option.Value}\n"));
        }

        return text.ToString();
    }

    private static string PoolerTable(string name, string address, string controller) => $"""

        [[poolers]]
        name = "{name}"
        host = "{address}"
        {controller}
        socket_directory = "{HostPlatform.Paths.SocketDirectory}"

        """;
}
