using PgCluster.Adapters.Backups;
using PgCluster.Adapters.Postgres;
using PgCluster.Engine.Access;

namespace PgCluster.Hosts;

/// <summary>Debian and Ubuntu.</summary>
internal sealed class DebianPlatform : IHostPlatform
{
    public const string PoolerPackage = "pgbouncer";
    public const string EtcdPackage = "etcd-server";
    public const string BackupPackage = "pgbackrest";

    public HostPaths Paths { get; } = new()
    {
        PostgresHome = "/var/lib/postgresql",
        BinDirectoryOf = version => Invariant($"/usr/lib/postgresql/{version}/bin"),
        SocketDirectory = "/var/run/postgresql",
        PoolerProgram = "/usr/sbin/pgbouncer",
        PoolerTemplate = "/etc/pgbouncer/pgbouncer.ini.template",
        EtcdSettings = "/etc/default/etcd",
        EtcdCertificates = "/etc/etcd",
        EtcdHome = "/var/lib/etcd",
        EtcdPackageData = "/var/lib/etcd/default",
        OpenSslSettings = "/etc/ssl/openssl.cnf",
    };

    public IPlatformScripts Scripts { get; } = new DebianScripts();

    public string Name => "Debian or Ubuntu";

    public string DropServerCommand => "pg_dropcluster --stop";

    public IReadOnlyList<string> OwnFiles => [PackageInstallation.NoServerFile];

    public string VipManagerFile => "/etc/default/vip-manager.yml";

    public bool Supports(HostSurvey host) => host.Families.Contains("debian");

    public bool IsCreatedByPackages(string path) => path.TrimEnd('/')
        is "/var/log/postgresql" or "/etc/ssl/certs/ssl-cert-snakeoil.pem" or "/etc/ssl/private/ssl-cert-snakeoil.key";

    public IReadOnlyList<string> PackagesOf(HostRoles host)
    {
        List<string> packages = ["dbus"];
        if (host.Node is not null)
        {
            packages.AddRange("logrotate", BackupPackage);
        }

        if (host.OwnPooler is not null)
        {
            packages.Add(PoolerPackage);
        }

        if (host.NeedsEtcd)
        {
            packages.AddRange(EtcdPackage, "etcd-client");
        }

        return packages;
    }

    public IReadOnlyList<string> PackagesFor(IEnumerable<string> packages, int? postgresVersion)
    {
        if (postgresVersion is not { } version)
        {
            return [.. packages];
        }

        return [.. packages.Select(package => ServerPackages.WithVersion(package, version)).OfType<string>().Distinct()];
    }

    public string? FindCharset(HostSurvey host, string locale) =>
        host.LocaleCharset ?? HostLocale.Find(locale, string.Join('\n', host.OfferedLocales))?.Charset;

    public bool ProvidesServer(PostgresConfig config) => ServerPackages.AreUsedBy(config);

    public int? DefaultPostgresVersion(HostSurvey host) => new AptOffers(host).DefaultPostgresVersion;

    public PreflightCheck CheckOffers(HostSurvey host, HostNeeds needs) => new AptOffers(host).Check(needs);

    public IEnumerable<PreflightCheck> CheckOffers(HostSurvey host, DatabaseNeeds needs) =>
        ServerPackages.CheckOffered(host.Name, needs.Packages.Except(host.Offers.Select(offer => offer.Package)));

    public IEnumerable<PreflightCheck> CheckOffers(HostSurvey host, IReadOnlyList<string> requested) =>
        ServerPackages.CheckRequested(host.Name, requested.Except(host.Offers.Select(offer => offer.Package)));

    public PreflightCheck CheckInstalled(HostRoles host, bool needsEtcd)
    {
        (string Package, bool IsMissing)[] packages =
        [
            ("postgresql", OsAccount.Find("postgres") is null),
            (PoolerPackage, host.Pooler is not null && !File.Exists(Paths.PoolerProgram)),
            (EtcdPackage, needsEtcd && OsAccount.Find("etcd") is null),
            (BackupPackage, host.Config.Backup.IsEnabled && !PgBackRest.IsInstalled),
        ];
        var missing = string.Join(' ', packages.Where(package => package.IsMissing).Select(package => package.Package));
        if (missing.Length > 0)
        {
            return new("Packages", CheckStatus.Failed, $"required packages are not installed: {missing}", $"run apt install {missing}",
                Reason.MissingProgram);
        }

        return new("Packages", CheckStatus.Passed, "the required packages are installed");
    }

    public string? FindServerConfig(string dataDirectory) => DebianCluster.Find(dataDirectory)?.ConfigFile;

    public Task PlanPackagesAsync(HostPlan plan, CancellationToken cancellationToken) =>
        new PackageInstallation(plan).PlanAsync(cancellationToken);

    public async Task PlanServerProtectionAsync(HostPlan plan, NodeConfig node, CancellationToken cancellationToken)
    {
        var cluster = DebianCluster.Find(node.DataDirectory) ?? FindInherited(plan.Order, node);
        if (cluster is null)
        {
            return;
        }

        var starter = new DebianStarter(cluster, plan.Systemd);
        if (await starter.IsArmedAsync(cancellationToken))
        {
            plan.Add(
                "disarm", $"mask {cluster.Unit} and set its start.conf to manual; a running server keeps running", starter.DisarmAsync);
        }

        new DropProtection(plan, cluster).Plan();
    }

    public void PlanServerRelease(HostPlan plan, NodeConfig node)
    {
        if (DebianCluster.Find(node.DataDirectory) is { } cluster)
        {
            plan.Add("unmask", $"unmask {cluster.Unit}", token => plan.Systemd.ChangeAsync(["unmask", cluster.Unit], token));
            new DropProtection(plan, cluster).PlanRemoval();
        }
    }

    /// <summary>The cluster whose files a new host is about to get.</summary>
    private static DebianCluster? FindInherited(HostOrder order, NodeConfig node)
    {
        var isRegistered = node.ConfigFile.Split('/') is ["", "etc", "postgresql", _, _, "postgresql.conf"];
        if (isRegistered && order.Inherited.Any(file => file.Path == node.ConfigFile))
        {
            return new(Path.GetDirectoryName(node.ConfigFile)!);
        }

        return null;
    }
}
