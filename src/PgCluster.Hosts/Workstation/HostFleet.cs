using PgCluster.Engine.Access;
using PgCluster.Engine.Features.Sites;

namespace PgCluster.Hosts;

/// <summary>
/// Holds the surveyed hosts that an operation works on, decides whether each may be changed, and builds the requests
/// (<see cref="HostOrder"/>) that give them the state of the cluster directory.
/// </summary>
internal sealed class HostFleet(ClusterFolder folder, HostRequest request, TimeProvider time)
{
    private readonly PackageFile[] _packages = [.. request.Packages.Select(path => new PackageFile(path))];

    public NextCredentials Next { get; } = new(folder, time);

    /// <summary>In the order in which they are updated. <see cref="AddAllAsync"/> puts the primary last.</summary>
    public List<ManagedHost> Hosts { get; } = [];

    public IReadOnlyList<string> Names => [.. Hosts.Select(host => host.Name)];

    public IReadOnlyList<ManagedHost> Nodes => Hosts.FindAll(host => RolesOf(host.Name).Node is not null);

    public IReadOnlyList<string> Excluded => field ??= [.. request.Excluded.Select(name => Known(name).Name)];

    /// <summary>False while the passwords are being replaced.</summary>
    public bool SendsPasswords { get => field && !Next.ArePasswordsPending; set; } = true;

    /// <summary>What the hosts get as certificate.ca_file while the servers change their certificate; null for that file.</summary>
    public string? TransitionalAuthorities { get; set; }

    /// <summary>True while the hosts have certificates of an administrator, whose names need not be those of the nodes.</summary>
    public bool AcceptsAnyName { get; set; }

    /// <summary>The hosts that are out of service.</summary>
    public IReadOnlyCollection<string> Suspended { get; set; } = [];

    /// <summary>The cluster's major version; null while it is unknown.</summary>
    public int? PostgresVersion { get; set; }

    /// <summary>The databases' requirements on every node; null while they are unknown.</summary>
    public DatabaseNeeds? Needs { get; set; }

    /// <summary>The surveyed hosts that have no write-ahead log of this cluster's etcd, whether or not they are members.</summary>
    public IReadOnlyList<string> WithoutEtcdData =>
        [.. Hosts.Where(host => !host.Survey.UsedPaths.Contains(EtcdLog(folder.Config.Name))).Select(h => h.Name)];

    private IEnumerable<string> Unreachable => Hosts.Where(host => host.Survey.Unreachable is not null).Select(host => host.Name);

    public ManagedHost this[string name] => Hosts.First(host => host.Name == name);

    public HostRoles RolesOf(string name) => new(folder.Config, name);

    /// <exception cref="PgClusterException"><see cref="Reason.NodeNotFound"/>.</exception>
    public HostRoles Known(string name) => HostRoles.Find(folder.Config, name) ?? throw new PgClusterException(
        Reason.NodeNotFound,
        $"no host is named {name}; the hosts are {string.Join(", ", HostRoles.All(folder.Config).Select(h => h.Name))}")
    {
        Target = name,
    };

    public static string EtcdLog(string cluster) => EtcdSettings.DataDirectory(cluster) + "/member/wal";

    public HostNeeds NeedsOf(HostRoles host, int? postgresVersion) =>
        new(postgresVersion, [.. _packages.Select(p => p.Architecture)], folder.Authorities.Certificate(ClusterAuthorities.Cluster))
        {
            Postgres = host.Node is not null,
            Pooler = host.OwnPooler is not null,
            Etcd = host.NeedsEtcd,
            HasExternalEtcd = !host.Config.Ownership.OwnsEtcd,
            NewServerPort = host.Node?.Port,
            Ports = [.. host.Ports.Where(one => one.Option != "nodes.port").Select(one => one.Port)],
        };

    public async Task<ManagedHost> SurveyAsync(SshTarget target, string script, CancellationToken cancellationToken)
    {
        var survey = await new SshHost(target, time).SurveyAsync(script, cancellationToken);
        return new(survey, Array.Find(_packages, package => package.Architecture == survey.Architecture), time);
    }

    public Task<ManagedHost> SurveyAsync(SshTarget target, CancellationToken cancellationToken)
    {
        var roles = RolesOf(target.Name ?? "");
        var script = SurveyOf(roles.VirtualAddress, []) + HostScripts.SurveyDirectories(roles.ServerDirectories);
        return SurveyAsync(target, script, cancellationToken);
    }

    /// <param name="paths">Files and folders that may have content.</param>
    public string SurveyOf(VirtualAddressConfig address, IEnumerable<string> paths)
    {
        var config = folder.Config;
        var script = HostScripts.Survey([HostTexts.ConfigFile, EtcdLog(config.Name), .. paths])
            + HostScripts.SurveyAddress(address)
            + HostScripts.SurveyCertificate(folder.OnHosts(config.Certificate.CertFile));
        if (config.Backup is { IsDirectory: true } backup)
        {
            script += HostScripts.SurveyRepository(backup.Repository, backup.Stanza.Length > 0 ? backup.Stanza : config.Name);
        }

        return script;
    }

    /// <summary>Adds the hosts of the directory, and returns why any of them cannot be changed.</summary>
    public async Task<IEnumerable<PreflightCheck>> AddAllAsync(IEnumerable<string> except, CancellationToken cancellationToken)
    {
        var targets = folder.Hosts.ExceptBy([.. except, .. Excluded], host => host.Name).Select(folder.TargetOf).ToList();
        var hosts = await Task.WhenAll(targets.Select(target => SurveyAsync(target, cancellationToken)));
        Hosts.AddRange(hosts.OrderBy(host => host.Survey.Servers.Any(server => server.IsPrimary)));
        if (hosts.Length == 0)
        {
            throw new PgClusterException(Reason.InvalidArgument, "no host is left to work on; exclude fewer hosts");
        }

        PreflightCheck[] obstacles = [.. hosts.Select(ObstacleOf).OfType<PreflightCheck>(), .. CheckEtcd(folder.Config, hosts)];
        if (obstacles.Length > 0)
        {
            return obstacles;
        }

        return Nodes.GroupBy(node => RolesOf(node.Name).Site, node => node.Survey)
            .SelectMany(site => AddressChecks.Run(folder.Config.AtSite(site.Key), [.. site]));
    }

    /// <summary>Refuses the hosts that have a foreign etcd where this configuration puts a member or its certificates.</summary>
    public static IEnumerable<PreflightCheck> CheckEtcd(ClusterConfig config, IEnumerable<ManagedHost> hosts) => hosts
        .Where(host => new HostRoles(config, host.Name).NeedsEtcd).Select(host => host.EtcdIn(config).Check()).OfType<PreflightCheck>();

    /// <summary>
    /// Requires at least one member of etcd to show that PgCluster set it up, so that an operation never administers another tool's etcd.
    /// An excluded host shows nothing. A member that is neither surveyed nor excluded is being added or removed. It lets this check pass,
    /// because that operation checks it separately.
    /// </summary>
    public PreflightCheck? CheckEtcdEvidence()
    {
        var members = EtcdPlacement.Current(folder.Config).Keys.ToList();
        var unproven = Hosts.Where(host => !host.EtcdIn(folder.Config).IsOurs).Select(host => host.Name).Union(Excluded);
        if (members.Count == 0 || members.Except(unproven).Any())
        {
            return null;
        }

        return new(EtcdOwnership.CheckName, CheckStatus.Failed,
            $"no host shows that PgCluster set up the etcd on {string.Join(", ", members)}",
            $"if it did, exclude fewer hosts or run Repair-PgCluster; otherwise {EtcdOwnership.ManualRemedy}", Reason.ForeignServer);
    }

    /// <summary>True if the host has this cluster's CA, and a certificate with its name.</summary>
    public bool IsOurs(ManagedHost host)
    {
        if (!(AcceptsAnyName || host.HasOwnName) || host.Survey.Pem("tls/ca.pem") is not { Length: > 0 } trusted)
        {
            return false;
        }

        // A directory that is being recreated knows no CA, and accepts any.
        var known = Next.KnownAuthorities;
        return known.Count == 0 || known.Any(authority => PemText.Contains(trusted, authority));
    }

    /// <summary>
    /// True if a certificate that the host uses has expired. A member's certificates count only while the host needs etcd, because a former
    /// member keeps one that is neither used nor renewed.
    /// </summary>
    public bool HasExpiredCertificate(ManagedHost host) =>
        host.HasExpired("tls/host.pem", "etcd/host.pem")
        || (RolesOf(host.Name).NeedsEtcd && host.HasExpired("../etcd/host.pem", "../etcd/member.pem"));

    public HostOrder Order(HostTask task, string name) => new(task, name, folder.Document.Text)
    {
        PostgresVersion = PostgresVersion,
        Needs = Needs ?? DatabaseNeeds.None,
        Revisions = folder.Revisions.All,
        KeepsStopped = Suspended.Contains(name),

        // Only an adopted cluster has AgentRole as its user. Its poolers keep their own user lists and access rules instead of taking the
        // primary's, because they admit networks that its servers may not.
        FollowsLogins = folder.Config.Postgres.User != ClusterBlueprint.AgentRole,
        RestrictsPeers = Hosts.Exists(host => host.Survey.RestrictsEtcdPeers),
        Files = FilesFor(task, RolesOf(name)),
    };

    /// <summary>The orders that give a host its declared state, apart from a restart of etcd.</summary>
    public HostOrder[] UpdateOf(string name) => [Order(HostTask.Install, name), Order(HostTask.Configure, name)];

    /// <summary>Sends the orders to all hosts as a dry run. Returns one result for each order, by host name.</summary>
    public async Task<Dictionary<string, HostResult[]>> PreviewAsync(Func<string, HostOrder[]> orders, CancellationToken cancellationToken)
    {
        var results = await Task.WhenAll(Hosts.Select(host => host.PreviewAsync(orders(host.Name), cancellationToken)));
        return Names.Zip(results).ToDictionary();
    }

    public Task InstallNeedsAsync(CancellationToken token) => RunAsync(Nodes, name => Order(HostTask.Install, name), token);

    /// <summary>Runs on all the hosts at once.</summary>
    public static Task RunAsync(IEnumerable<ManagedHost> hosts, Func<string, HostOrder> order, CancellationToken cancellationToken) =>
        Task.WhenAll(hosts.Select(host => host.RunAsync([order(host.Name)], cancellationToken)));

    /// <summary>Why a host of the cluster cannot be changed; null if it can.</summary>
    public PreflightCheck? ObstacleOf(ManagedHost host)
    {
        if (host.Obstacle is not { Reason: Reason.HostUnreachable } down)
        {
            return host.Obstacle ?? CheckIdentity(host);
        }

        var skipped = string.Join(", ", Excluded.Union(Unreachable).Union([host.Name]));
        return down with
        {
            Remedy = $"{down.Remedy}; if the host is lost, replace it with Add-PgClusterNode -Install -Replace {host.Name}, "
                + $"or skip it with -ExcludeNode {skipped}",
        };
    }

    /// <summary>Null if the host belongs to this copy of the directory, and accepts the certificates that it issues now.</summary>
    public PreflightCheck? CheckIdentity(ManagedHost host)
    {
        if (!IsOurs(host))
        {
            return new("HostIdentity", CheckStatus.Failed,
                $"{host.Survey.Target.Destination} does not have the certificate that {folder.Path} has issued to {host.Name}",
                "check the file ssh-targets, and that this directory is not an old copy; "
                    + $"for an empty host, run Add-PgClusterNode {host.Name} -Install",
                Reason.ForeignServer);
        }

        return HostChecks.Clock(host.Survey) ?? folder.Revisions.Check(host.Name, host.Survey.Revision) ?? CheckEpoch(host);
    }

    private IReadOnlyList<FileCopy> FilesFor(HostTask task, HostRoles host)
    {
        if (task is HostTask.Credentials or HostTask.RestartEtcd)
        {
            return [.. folder.Authorities.FilesOf(host)];
        }

        if (task is not HostTask.Configure)
        {
            return [];
        }

        var secrets = folder.FilesOf(host).Where(file => SendsPasswords || folder.NameOf(file.Path) != "pgpass");
        return [.. folder.Authorities.FilesOf(host), .. secrets.Select(WithTrust), .. folder.ProbePasswordFor(host)];
    }

    private FileCopy WithTrust(FileCopy file)
    {
        var isExternalAuthority = file.Path == folder.OnHosts(folder.Config.Certificate.CaFile);
        return isExternalAuthority && TransitionalAuthorities is { } both ? file with { Content = both } : file;
    }

    /// <summary>Refuses a directory that predates a forced move. It would stop or overwrite the new etcd.</summary>
    private PreflightCheck? CheckEpoch(ManagedHost host) =>
        host.Survey.Store is { } store && store.Epoch > folder.Config.Etcd.Epoch ? StoreChecks.Outdated(host.Name, store) : null;
}
