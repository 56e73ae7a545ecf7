using PgCluster.Adapters.Postgres;

namespace PgCluster.Hosts;

/// <summary>Installs the missing packages with apt, without starting their services or creating a server.</summary>
internal sealed class PackageInstallation(HostPlan plan)
{
    /// <summary>Keeps the package of PostgreSQL from creating the cluster "main".</summary>
    public const string NoServerFile = "/etc/postgresql-common/createcluster.d/pgcluster.conf";

    private static readonly TimeSpan ListLockTimeout = TimeSpan.FromMinutes(10);
    private static readonly TimeSpan ListLockInterval = TimeSpan.FromSeconds(2);

    // Debian starts the service of a package with its default settings, unless the unit is masked.
    private static readonly Dictionary<string, string> UnitOfPackage = new()
    {
        [DebianPlatform.EtcdPackage] = HostRoles.EtcdUnit,
        [DebianPlatform.PoolerPackage] = HostRoles.PoolerUnit,
    };

    private DeclaredHost Declared => plan.Declared;

    public async Task PlanAsync(CancellationToken cancellationToken)
    {
        if (plan.Host.Node is { } node && DebianCluster.Find(node.DataDirectory) is { } cluster)
        {
            new DropProtection(plan, cluster).Plan();
        }

        var status = await plan.RunAsync(new("dpkg-query", ["--show", "-f", AptOutput.StatusFormat]), cancellationToken);
        var installed = AptOutput.Installed(status);
        var server = FindServerPackages(installed);
        List<string> packages = [.. server?.Missing ?? [], .. Declared.Packages.Except(installed.Keys)];

        // On a node that already has a server, the installation of another major version is simulated first, because apt could upgrade or
        // remove packages that are in use. A new host needs no simulation: the workstation has checked its repositories.
        var addsVersion = server is { PresentVersion: not null } && server.Missing.Count + server.Outdated.Count > 0;
        if (addsVersion)
        {
            using var trial = new PackageTrial(plan);
            packages.AddRange(await trial.RunAsync(server!, cancellationToken));
        }

        // The workstation has checked these packages too for a new host, which has no server yet.
        string[] requested = [.. Declared.RequestedPackages.Except(installed.Keys).Except(packages)];
        var extendsNode = requested.Length > 0 && server is not { PresentVersion: null };
        if (extendsNode)
        {
            using var trial = new PackageTrial(plan);
            await trial.RunAsync(requested, cancellationToken);
        }

        packages.AddRange(requested);
        var locales = new LocaleInstallation(plan);
        var missingLocales = await locales.FindMissingAsync(Declared.Locales, cancellationToken);
        List<string> forDatabases = [.. Declared.ExtensionPackages];
        if (missingLocales.Length > 0)
        {
            forDatabases.Add(HostLocale.Package);
        }

        packages.AddRange(await FindOfferedAsync([.. forDatabases.Except(installed.Keys).Except(packages)], cancellationToken));
        if (packages.Count > 0)
        {
            var restriction = addsVersion || extendsNode ? "--no-remove" : "--no-upgrade";
            plan.Add(HostPlan.InstallChange, $"install {string.Join(", ", packages)}", token => InstallAsync(packages, restriction, token));
        }

        locales.Plan(missingLocales);
    }

    /// <summary>Null if the host gets no package of PostgreSQL.</summary>
    private ServerPackages? FindServerPackages(Dictionary<string, string> installed)
    {
        if (Declared.ServerVersion is not { } version)
        {
            return null;
        }

        // Another vendor's package has put this version where Debian's would, and apt could replace it only by removing it. A package of
        // Debian whose installation was interrupted has the program too, and must be completed.
        var hasProgram = File.Exists(Path.Combine(HostPlatform.Paths.BinDirectoryOf(version), "postgres"));
        if (hasProgram && !File.Exists(Invariant($"/var/lib/dpkg/info/postgresql-{version}.list")))
        {
            return null;
        }

        return new(installed, DataVersion.Read(plan.Host.Node!.DataDirectory), version);
    }

    /// <summary>
    /// Returns those of the packages that the repositories offer. Any other causes only a warning, because an administrator may have built
    /// its files on this node.
    /// </summary>
    private async Task<IEnumerable<string>> FindOfferedAsync(string[] packages, CancellationToken cancellationToken)
    {
        if (packages.Length == 0)
        {
            return [];
        }

        using var trial = new PackageTrial(plan);
        var (offered, _) = await trial.FindAsync([.. packages.Where(ServerPackages.IsName)], cancellationToken);
        foreach (var check in ServerPackages.CheckOffered(plan.Host.Name, packages.Except(offered.Keys)))
        {
            plan.Checks.Add(check with { Status = CheckStatus.Warning });
        }

        return packages.Intersect(offered.Keys);
    }

    private async Task InstallAsync(List<string> packages, string restriction, CancellationToken cancellationToken)
    {
        new HostFile(NoServerFile, "create_main_cluster = false\n").Write();
        foreach (var unit in packages.Select(UnitOfPackage.GetValueOrDefault).OfType<string>())
        {
            await plan.Systemd.ChangeAsync(["mask", unit], cancellationToken);
        }

        // An interrupted installation would block apt.
        await plan.TryAsync(new("dpkg", ["--force-confold", "--configure", "--pending"]), cancellationToken);
        await UpdateListsAsync(cancellationToken);
        await plan.RunAsync(Apt(["install", restriction, .. packages]), cancellationToken);
    }

    /// <summary>DPkg::Lock::Timeout does not apply to the lock of the package lists, which a new cloud host holds for minutes.</summary>
    private async Task UpdateListsAsync(CancellationToken cancellationToken)
    {
        var began = plan.Time.GetTimestamp();
        while (true)
        {
            try
            {
                await plan.RunAsync(Apt(["update"]), cancellationToken);
                return;
            }
            catch (PgClusterException e) when (IsLocked(e) && plan.Time.GetElapsedTime(began) < ListLockTimeout)
            {
                await Task.Delay(ListLockInterval, plan.Time, cancellationToken);
            }
        }
    }

    private static bool IsLocked(PgClusterException error) => error.Message.Contains("Unable to lock", StringComparison.Ordinal);

    private static ProgramCommand Apt(string[] arguments) => new("apt-get", [.. DebianScripts.AptOptions.Split(' '), .. arguments]);
}
