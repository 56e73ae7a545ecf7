using PgCluster.Engine.Access;

namespace PgCluster.Hosts;

/// <summary>The configured roles of one host: a node, a witness or a separate pooler.</summary>
internal sealed record HostRoles(ClusterConfig Config, string Name)
{
    public const string AgentUnit = "pgcluster-supervise.service";
    public const string ObserverUnit = "pgcluster-observe.service";
    public const string AddressUnit = "pgcluster-address.socket";
    public const string EtcdUnit = "etcd.service";
    public const string PoolerUnit = "pgbouncer.service";

    public NodeConfig? Node => Config.Nodes.FirstOrDefault(node => node.Name == Name);

    public WitnessConfig? Witness => Config.Witnesses.FirstOrDefault(witness => witness.Name == Name);

    /// <summary>The pooler beside this node, or the separate pooler with this host's name; null if there is none.</summary>
    public PoolerConfig? Pooler => Config.Poolers.FirstOrDefault(pooler => (Node is null ? pooler.Name : pooler.Node) == Name);

    /// <summary>The pooler, if PgCluster installs and configures its PgBouncer. An external one gets only a proxy.</summary>
    public PoolerConfig? OwnPooler => Config.Ownership.OwnsPoolers ? Pooler : null;

    /// <summary>The DNS names under which applications reach this host.</summary>
    public IReadOnlyList<string> DnsNames => Kind == HostKind.Witness ? [] : Config.Certificate.NamesOf(Name);

    /// <summary>True if the host's server or pooler presents a certificate of another CA.</summary>
    public bool PresentsExternal => Config.Certificate.IsExternal && Kind != HostKind.Witness;

    public HostKind Kind
    {
        get
        {
            if (Node is not null)
            {
                return HostKind.Node;
            }

            if (Witness is not null)
            {
                return HostKind.Witness;
            }

            return HostKind.Pooler;
        }
    }

    public string Address => Node?.Host ?? Witness?.Host ?? Pooler!.Keeper.Host;

    /// <summary>The user of PgCluster's daemons, which owns the secrets.</summary>
    public string Account => Kind == HostKind.Witness ? "pgcluster" : "postgres";

    public IReadOnlyDictionary<string, Uri> EtcdMembers => EtcdPlacement.Current(Config);

    public bool RunsEtcd => EtcdMembers.ContainsKey(Name);

    /// <summary>
    /// True if the host runs etcd, or could get a member in a forced move to its site. It then has etcd's package and certificates in
    /// advance, because that move must need neither a download nor a CA key.
    /// </summary>
    public bool NeedsEtcd => RunsEtcd || (Kind != HostKind.Pooler && EtcdMembers.Count > 0 && Config.StoreSite is not null);

    /// <summary>The host's site; empty for a host at neither site, such as a witness at a third place.</summary>
    public string Site => Node?.Site ?? Witness?.Site ?? Pooler?.Site ?? "";

    public VirtualAddressConfig VirtualAddress => Config.AtSite(Site).VirtualAddress;

    public bool MayHoldAddress => VirtualAddress.IsEnabled && Node is not null && (Pooler is not null || VirtualAddress.IsOnPrimary);

    /// <summary>The node's data directory, and its WAL directory if it declares one.</summary>
    public IReadOnlyList<string> ServerDirectories =>
        Node is { } node ? [.. new[] { node.DataDirectory, node.WalDirectory }.Where(directory => directory.Length > 0)] : [];

    /// <summary>The TCP ports of the host's services, each with the option that declares it.</summary>
    public IEnumerable<(string Option, int Port)> Ports
    {
        get
        {
            (string Option, int? Port)[] ports =
            [
                ("nodes.port", Node?.Port),
                ("nodes.agent", Node?.Agent.Port),
                ("nodes.http", Node?.Http.Port),
                ("nodes.status", Node?.Status?.Port),
                ("nodes.pgcm", Node?.Pgcm?.Port),
                ("poolers.port", OwnPooler?.Port),
                ("poolers.keeper", Node is null ? Pooler?.Keeper.Port : null),
                ("poolers.http", Pooler?.Http?.Port),
                ("poolers.status", Pooler?.Status?.Port),
                ("etcd.endpoints", NeedsEtcd ? EtcdPlacement.ClientPortOf(Config) : null),
                ("etcd.peer_port", NeedsEtcd ? Config.Etcd.PeerPort : null),
            ];
            return ports.Where(one => one.Port is not null).Select(one => (one.Option, one.Port!.Value));
        }
    }

    /// <summary>The units of PgCluster's own daemons.</summary>
    public IReadOnlyList<string> Daemons
    {
        get
        {
            List<string> units = [];
            if (Pooler is { } pooler)
            {
                units.Add($"pgcluster-proxy@{pooler.Name}.service");
            }

            if (Node is not null)
            {
                units.Add(AgentUnit);
            }

            if (Witness is not null)
            {
                units.Add(ObserverUnit);
            }

            return units;
        }
    }

    /// <summary>The units to enable, in the order of their start.</summary>
    public IReadOnlyList<string> Units
    {
        get
        {
            List<string> units = [];
            if (RunsEtcd)
            {
                units.Add(EtcdUnit);
            }

            if (OwnPooler is not null)
            {
                units.Add(PoolerUnit);
            }

            if (MayHoldAddress)
            {
                units.Add(AddressUnit);
            }

            return [.. units, .. Daemons];
        }
    }

    /// <summary>The files of the configuration that this host needs. Only nodes get the secrets of PostgreSQL and of the backups.</summary>
    public IEnumerable<(string Path, bool IsSecret)> Files
    {
        get
        {
            var etcd = Config.Etcd;
            var tls = Config.Tls;
            var backup = Config.Backup;
            List<string> nonSecret = [tls.CaFile, tls.CertFile, etcd.CaFile, etcd.CertFile, Config.Postgres.CaFile, Pooler?.CaFile ?? ""];
            List<string> secret = [tls.KeyFile, etcd.KeyFile, etcd.PasswordFile, Pooler?.PasswordFile ?? ""];
            nonSecret.Add(Config.Certificate.CaFile);
            if (Kind != HostKind.Witness)
            {
                nonSecret.Add(Config.Certificate.CertFile);
                secret.Add(Config.Certificate.KeyFile);
            }

            if (Node is not null)
            {
                nonSecret.Add(backup.S3CaFile);
                nonSecret.AddRange(Config.Notifications.Select(receiver => receiver.CaFile));
                secret.AddRange(Config.Postgres.PasswordFile, backup.PassphraseFile, backup.S3SecretFile, backup.ConfigFile);
                secret.AddRange(BackupOptions.Split(backup.Options).Select(option => BackupOptions.FileOf(option.Value) ?? ""));
                secret.AddRange(Config.Notifications.SelectMany(receiver => new[] { receiver.UrlFile, receiver.PasswordFile }));
            }

            // An option that is not set has an empty path.
            return nonSecret.Union(secret).Where(path => path.Length > 0).Select(path => (path, secret.Contains(path)));
        }
    }

    /// <summary>The roles of the named host according to the text of a cluster.toml; null if that text is empty or invalid.</summary>
    public static HostRoles? Parse(string configText, string name)
    {
        try
        {
            return new(new ConfigDocument(configText, HostTexts.ConfigFile).Config, name);
        }
        catch (PgClusterException)
        {
            return null;
        }
    }

    public static IEnumerable<HostRoles> All(ClusterConfig config) => config.Nodes.Select(node => node.Name)
        .Concat(config.Witnesses.Select(witness => witness.Name))
        .Concat(CertificateRoles.SeparatePoolers(config).Select(pooler => pooler.Name)).Select(name => new HostRoles(config, name));

    public static HostRoles? Find(ClusterConfig config, string name) =>
        All(config).FirstOrDefault(host => host.Name.Equals(name, StringComparison.OrdinalIgnoreCase));
}

internal enum HostKind
{
    Node,
    Witness,
    Pooler,
}
