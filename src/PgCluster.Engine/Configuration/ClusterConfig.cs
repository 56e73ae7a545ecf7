namespace PgCluster.Engine.Configuration;

/// <summary>
/// A cluster's configuration from the file, the environment and flags. The initial values are the defaults. <see cref="ConfigSchema"/>
/// defines the names and valid values of the options. Configurations compare by value.
/// </summary>
internal sealed record ClusterConfig
{
    public required string Name { get; init; }

    /// <summary>The software that starts and promotes the servers.</summary>
    public ClusterManager Manager { get; init; } = ClusterManager.Native;

    public OwnershipConfig Ownership { get; init; } = new();

    public EtcdConfig Etcd { get; init; } = new();

    /// <summary>The certificates for mutual TLS with the agents.</summary>
    public TlsConfig Tls { get; init; } = new();

    public CertificateConfig Certificate { get; init; } = new();

    /// <summary>The settings shared by all PostgreSQL servers.</summary>
    public PostgresConfig Postgres { get; init; } = new();

    /// <summary>The PostgreSQL servers, in the order of the file.</summary>
    public ConfigList<NodeConfig> Nodes { get; init; } = [];

    /// <summary>The PgBouncers, in the order of the file.</summary>
    public ConfigList<PoolerConfig> Poolers { get; init; } = [];

    /// <summary>The hosts that only vote.</summary>
    public ConfigList<WitnessConfig> Witnesses { get; init; } = [];

    public ConfigList<SiteConfig> Sites { get; init; } = [];

    /// <summary>The receivers of notifications.</summary>
    public ConfigList<NotificationConfig> Notifications { get; init; } = [];

    public AgentConfig Agent { get; init; } = new();

    public ProxyConfig Proxy { get; init; } = new();

    public VirtualAddressConfig VirtualAddress { get; init; } = new();

    public LeaderConfig Leader { get; init; } = new();

    public RejoinConfig Rejoin { get; init; } = new();

    public FailoverConfig Failover { get; init; } = new();

    public HealthConfig Health { get; init; } = new();

    /// <summary>The synchronous policy that the leader maintains.</summary>
    public SynchronousConfig Synchronous { get; init; } = new();

    public RolesConfig Roles { get; init; } = new();

    public BackupConfig Backup { get; init; } = new();

    public PacemakerConfig Pacemaker { get; init; } = new();

    /// <summary>Access to the REST API of Patroni.</summary>
    public PatroniConfig Patroni { get; init; } = new();

    /// <summary>True when the agents replace a lost primary automatically.</summary>
    public bool HoldsElections => Manager.Has(ManagerCapability.Elections) && Failover.Mode == FailoverMode.Automatic && Nodes.Count > 1;

    /// <summary>The files of the certificate that the servers and poolers present, and the CA with which applications verify it.</summary>
    internal (string CertFile, string KeyFile, string CaFile) Presented => Certificate.IsExternal
        ? (Certificate.AcceptedFile, Certificate.AcceptedFile, Certificate.CaFile)
        : (Tls.CertFile, Tls.KeyFile, Tls.CaFile);

    /// <summary>The CA with which the cluster's own programs verify a server; empty if they do not.</summary>
    internal string ServerCaFile => Postgres.CaFile.Length > 0 && Certificate.IsExternal ? Certificate.CaFile : Postgres.CaFile;

    /// <summary>The poolers' server_tls_sslmode. PgBouncer has no channel binding, so only the address identifies a server.</summary>
    internal string ServerSslMode => Certificate is { IsExternal: true, VerifyAddress: false } ? "verify-ca" : "verify-full";

    /// <summary>True if the poolers reject an external certificate that does not name the node's address.</summary>
    internal bool NeedsCertifiedAddress => Certificate is { IsExternal: true, VerifyAddress: true } && ServerCaFile.Length > 0;

    /// <summary>The hosts from which the poolers connect. A pooler beside a node may listen on loopback only.</summary>
    internal IEnumerable<string> PoolerHosts =>
        Poolers.Select(pooler => Nodes.FirstOrDefault(node => node.Name == pooler.Node)?.Host ?? pooler.Host).Distinct();

    /// <exception cref="PgClusterException"><see cref="Reason.NodeNotFound"/>, with the valid names.</exception>
    public NodeConfig Node(string name) => Nodes.FirstOrDefault(n => n.Name == name) ?? throw new PgClusterException(
        Reason.NodeNotFound, $"no node is named {name}; the nodes are {string.Join(", ", Nodes.Select(n => n.Name))}") { Target = name };

    /// <summary>Resolves a node name without regard to case. An unknown name is returned unchanged.</summary>
    public string NodeNamed(string typed) =>
        Nodes.Any(n => n.Name == typed)
            ? typed
            : Nodes.FirstOrDefault(n => string.Equals(n.Name, typed, StringComparison.OrdinalIgnoreCase))?.Name ?? typed;
}
