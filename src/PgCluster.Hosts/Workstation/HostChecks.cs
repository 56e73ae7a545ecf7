using PgCluster.Engine.Access;

namespace PgCluster.Hosts;

/// <summary>The requirements for a host, including the resources that must be unused.</summary>
/// <param name="PostgresVersion">The major version to install; null when none could be chosen.</param>
/// <param name="PackageArchitectures">The architectures for which the workstation has the package pgcluster.</param>
/// <param name="Authority">This cluster's CA in PEM, by which a host of an earlier run is recognized; null before it exists.</param>
internal sealed record HostNeeds(int? PostgresVersion, IReadOnlyCollection<string> PackageArchitectures, string? Authority)
{
    public bool Postgres { get; init; } = true;

    public bool Pooler { get; init; }

    public bool Etcd { get; init; }

    /// <summary>True if the host may have the files of an etcd, because PgCluster sets up none.</summary>
    public bool HasExternalEtcd { get; init; }

    /// <summary>The port of a server that is to be created; null when the host has its server already.</summary>
    public int? NewServerPort { get; init; }

    /// <summary>The ports of the other services that are to be started.</summary>
    public IReadOnlyList<int> Ports { get; init; } = [];

    public bool IsFromEarlierRun(HostSurvey host) => Authority is not null && PemText.Contains(host.Pem("tls/ca.pem"), Authority);
}

/// <summary>Decides whether a host may be set up.</summary>
internal static class HostChecks
{
    private static readonly TimeSpan LargestClockOffset = TimeSpan.FromMinutes(2);

    /// <summary>Whether the host could be surveyed at all. The other checks need that.</summary>
    public static PreflightCheck Access(HostSurvey host)
    {
        if (host.Unreachable is { } sshError)
        {
            return new("HostReachable", CheckStatus.Failed, $"could not connect to {host.Target.Destination} with ssh: {sshError}",
                $"make sure that 'ssh {host.Target.Destination}' works without a prompt", Reason.HostUnreachable);
        }

        if (host.Unprivileged is { } sudoError)
        {
            return new("HostRoot", CheckStatus.Failed, $"the ssh user on {host.Name} cannot become root: {sudoError}",
                "log in as root, or as a user with passwordless sudo (user@host)", Reason.AccessDenied);
        }

        if (!HostPlatform.Current.Supports(host) || !host.HasSystemd)
        {
            var system = host.HasSystemd ? host.System : $"{host.System} without systemd";
            return new("HostSystem", CheckStatus.Failed, $"{host.Name} runs {system}",
                $"use {HostPlatform.Current.Name} with systemd, or set up the host manually", Reason.NotSupportedHere);
        }

        if (host.HasOldProcessor)
        {
            return new("HostSystem", CheckStatus.Failed, $"the processor of {host.Name} lacks the instructions of x86-64-v2",
                "for a virtual machine, select a newer CPU type, such as 'host'", Reason.NotSupportedHere);
        }

        return new("HostSystem", CheckStatus.Passed, $"{host.Name} at {host.Address} runs {host.System}");
    }

    public static IEnumerable<PreflightCheck> Run(HostSurvey host, HostNeeds needs)
    {
        if (HostPort.IsLoopback(host.Address))
        {
            yield return new("HostAddress", CheckStatus.Failed, $"ssh connects to {host.Name} at the loopback address {host.Address}",
                $"specify an address that the other nodes can reach: {host.Name}=ADDRESS", Reason.InvalidArgument);
        }

        if (Clock(host) is { } wrong)
        {
            yield return wrong;
        }

        yield return Packages(host, needs);
        yield return Unused(host, needs);
    }

    /// <summary>Null if the clocks differ by at most two minutes. A host that has not reported its time fails.</summary>
    public static PreflightCheck? Clock(HostSurvey host) => host.ClockOffset?.Duration() <= LargestClockOffset ? null : new(
        "HostClock", CheckStatus.Failed,
        Invariant($"the clock of {host.Name} differs from this machine's by {host.ClockOffset?.TotalSeconds:0} s"),
        "synchronize both clocks; certificate validity and maintenance mode depend on them");

    /// <summary>Checks that no two certificates would have the same name or address.</summary>
    public static IEnumerable<PreflightCheck> Distinct(IEnumerable<(string Name, string Address)> hosts, IEnumerable<string> credentials)
    {
        var ofHosts = hosts.SelectMany(host => new[] { host.Name, host.Address }.Distinct());
        var counts = ofHosts.Concat(credentials).Concat(StoreAccess.Reserved).CountBy(word => word, StringComparer.OrdinalIgnoreCase);
        if (counts.FirstOrDefault(word => word.Value > 1).Key is { } repeated)
        {
            yield return new("HostsDistinct", CheckStatus.Failed, $"the name or address {repeated} is used twice",
                "list each host once, and use name=host to give it a unique name", Reason.InvalidArgument);
        }
    }

    /// <summary>Checks that a new host can run a standby of the primary.</summary>
    public static IEnumerable<PreflightCheck> Standby(HostSurvey host, HostSurvey primary)
    {
        // shared_buffers may take at most three quarters of the memory.
        if (host.MemoryBytes * 3 / 4 < primary.SharedBufferBytes)
        {
            yield return new("HostMemory", CheckStatus.Failed,
                Invariant(
                    $"{host.Name} has {host.MemoryBytes >> 20} MB of memory, and shared_buffers is {primary.SharedBufferBytes >> 20} MB"),
                "use a larger host, or lower shared_buffers with Set-PgClusterSetting");
        }

        if (host.Architecture != primary.Architecture)
        {
            yield return new("HostSystem", CheckStatus.Warning,
                $"{host.Name} has the architecture {host.Architecture}, but {primary.Name} has {primary.Architecture}",
                "PostgreSQL does not support physical replication between them; use an equal host, or Start-PgSwitchover");
        }

        if (host.System != primary.System)
        {
            yield return new("HostSystem", CheckStatus.Warning, $"{host.Name} runs {host.System}, but {primary.Name} runs {primary.System}",
                "if their collations differ, reindex the text indexes after a failover between them");
        }
    }

    /// <summary>Checks that a new node can get what the databases need.</summary>
    /// <param name="needs">Null if no agent has reported them.</param>
    public static IEnumerable<PreflightCheck> Databases(HostSurvey host, DatabaseNeeds? needs)
    {
        if (needs is null)
        {
            return
            [
                new("HostExtensions", CheckStatus.Warning, "no agent has reported the locales and extensions that are in use",
                    "run Update-PgCluster first"),
            ];
        }

        return [.. HostPlatform.Current.CheckOffers(host, needs), Extensions(host, needs)];
    }

    /// <summary>Checks that a new node can get the packages of postgres.packages.</summary>
    public static IEnumerable<PreflightCheck> RequestedPackages(HostSurvey host, PostgresConfig config, int postgresVersion) =>
        HostPlatform.Current.CheckOffers(host, HostPlatform.Current.PackagesFor(config.Packages, postgresVersion));

    public static PreflightCheck NoPackage(HostSurvey host) => new(
        HostPlatform.PackagesCheck, CheckStatus.Failed, $"this machine has no pgcluster package for {host.Name} ({host.Architecture})",
        PackageFile.HowToBuild(host.Architecture), Reason.MissingProgram);

    private static PreflightCheck Extensions(HostSurvey host, DatabaseNeeds needs)
    {
        if (needs.Unpackaged.Length > 0)
        {
            return new("HostExtensions", CheckStatus.Warning,
                $"no package provides these libraries: {string.Join(", ", needs.Unpackaged)}", $"install them on {host.Name}");
        }

        return new("HostExtensions", CheckStatus.Passed, $"{host.Name} gets {string.Join(", ", needs.Packages.Concat(needs.Locales))}");
    }

    private static PreflightCheck Packages(HostSurvey host, HostNeeds needs) =>
        needs.PackageArchitectures.Contains(host.Architecture) ? HostPlatform.Current.CheckOffers(host, needs) : NoPackage(host);

    private static bool IsOfEtcd(string path) =>
        path == EtcdSettings.File || path.StartsWith(HostPlatform.Paths.EtcdHome + "/", StringComparison.Ordinal);

    private static PreflightCheck Unused(HostSurvey host, HostNeeds needs)
    {
        if (needs.IsFromEarlierRun(host))
        {
            return new("HostUnused", CheckStatus.Passed, $"{host.Name} has this cluster's certificates from an earlier run");
        }

        var paths = host.UsedPaths.Where(path => !needs.HasExternalEtcd || !IsOfEtcd(path));
        string[] found =
        [
            .. paths.Select(path => $"{path} is not empty"),
            .. host.Instances.Where(i => i.Port == needs.NewServerPort).Select(i => $"the PostgreSQL instance {i.Name} exists"),
            .. host.ListeningPorts.Where(port => port == needs.NewServerPort || needs.Ports.Contains(port)).Order()
                .Select(port => $"port {port} is in use"),
        ];
        return found.Length == 0
            ? new("HostUnused", CheckStatus.Passed, $"{host.Name} has no conflicting data or services")
            : new("HostUnused", CheckStatus.Failed, $"on {host.Name}, {string.Join(", ", found)}",
                $"remove the conflicting files or services (an unused instance with {HostPlatform.Current.DropServerCommand}), "
                    + "or use another host; "
                    + "to adopt running servers, use New-PgCluster -Adopt; "
                    + "to continue an earlier New-PgCluster, pass its directory as -Path", Reason.ForeignServer);
    }
}
