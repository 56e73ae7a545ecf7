using PgCluster.Engine.Access;

namespace PgCluster.Hosts;

/// <summary>
/// What depends on the distribution of a host: its package manager, the names of its packages, its paths, and its own way to start
/// PostgreSQL.
/// </summary>
internal interface IHostPlatform
{
    HostPaths Paths { get; }

    /// <summary>The scripts that the workstation runs over ssh.</summary>
    IPlatformScripts Scripts { get; }

    /// <summary>The distributions, as a remedy names them.</summary>
    string Name { get; }

    /// <summary>The command that deletes a server which is registered with the distribution.</summary>
    string DropServerCommand { get; }

    /// <summary>The files that the installation of packages leaves, and that a removal of PgCluster deletes.</summary>
    IReadOnlyList<string> OwnFiles { get; }

    bool Supports(HostSurvey host);

    /// <summary>The file that vip-manager reads without --config.</summary>
    string VipManagerFile { get; }

    /// <summary>True for a file or directory that exists once PostgreSQL's packages are installed.</summary>
    bool IsCreatedByPackages(string path);

    /// <summary>The packages that the roles of a host need, besides PostgreSQL and PgCluster.</summary>
    IReadOnlyList<string> PackagesOf(HostRoles host);

    /// <summary>The packages with this major version in their names instead of another. Null leaves the names as they are.</summary>
    IReadOnlyList<string> PackagesFor(IEnumerable<string> packages, int? postgresVersion);

    /// <summary>The character set of the locale that a host was surveyed for; null if the host cannot get that locale.</summary>
    string? FindCharset(HostSurvey host, string locale);

    /// <summary>False if postgres.bin_directory names programs that an administrator installs.</summary>
    bool ProvidesServer(PostgresConfig config);

    /// <summary>The version that the distribution would choose; null if it offers none.</summary>
    int? DefaultPostgresVersion(HostSurvey host);

    /// <summary>Checks that the repositories of a new host offer PostgreSQL, PgBouncer and etcd.</summary>
    PreflightCheck CheckOffers(HostSurvey host, HostNeeds needs);

    /// <summary>Checks that the repositories of a new node offer the extensions that are in use.</summary>
    IEnumerable<PreflightCheck> CheckOffers(HostSurvey host, DatabaseNeeds needs);

    /// <summary>Checks that the repositories of a new node offer these packages of postgres.packages.</summary>
    IEnumerable<PreflightCheck> CheckOffers(HostSurvey host, IReadOnlyList<string> requested);

    /// <summary>Checks that an administrator has installed the packages of this machine.</summary>
    PreflightCheck CheckInstalled(HostRoles host, bool needsEtcd);

    /// <summary>postgresql.conf of a server that is registered with the distribution; null for another server.</summary>
    string? FindServerConfig(string dataDirectory);

    /// <summary>Plans the installation of the declared packages and locales on this machine.</summary>
    Task PlanPackagesAsync(HostPlan plan, CancellationToken cancellationToken);

    /// <summary>Plans the changes that keep the distribution from starting, stopping or deleting the node's server.</summary>
    Task PlanServerProtectionAsync(HostPlan plan, NodeConfig node, CancellationToken cancellationToken);

    /// <summary>Plans the return of the node's server to the distribution.</summary>
    void PlanServerRelease(HostPlan plan, NodeConfig node);
}
