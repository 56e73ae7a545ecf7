using PgCluster.Adapters.Postgres;

namespace PgCluster.Hosts;

/// <summary>Gives this host the files of the cluster directory, and reloads the services that read them.</summary>
internal sealed class HostConfiguration(HostPlan plan)
{
    private const string PreviousFile = HostTexts.ConfigFile + ".previous";

    // The records of the services that this plan reloads. The list is filled during planning, so it is complete when Write runs.
    private readonly List<LoadedFiles> _outdated = [];

    // The pooler's new template; null if the plan generates none.
    private DeclaredFile? _template;

    // The valid configuration file that the plan replaces. It is restored if a daemon rejects the new one.
    private HostFile? _previous;

    private HostRoles Host => plan.Host;

    public async Task PlanAsync(CancellationToken cancellationToken)
    {
        plan.Checks.AddRange(await HostValidation.RunAsync(plan, cancellationToken));
        if (plan.ChangesAddress)
        {
            plan.Add("stop", "stop the daemons, which cannot change their address in a reload",
                token => plan.Systemd.ChangeAsync(["stop", .. Host.Daemons], token));
        }

        PlanFiles();
        new CertificateCopy(plan).Plan();

        // The template is replaced before the configuration file. The old template is recognized as generated only by comparison with the
        // old configuration, which a repeated run would otherwise no longer have.
        if (plan.Declared.Pooler is { } pooler)
        {
            _template = await new PoolerFiles(plan, pooler).PlanUpdateAsync(cancellationToken);
        }

        new HostVolumes(plan).Plan();
        PlanDirectories();
        PlanConfigFile();
        await new EtcdService(plan).PlanRetirementAsync(cancellationToken);
        await new HostServices(plan).PlanAsync(cancellationToken);
        await PlanServerReloadsAsync(cancellationToken);
        await new ProbeRoleSetup(plan).PlanAsync(cancellationToken);
        foreach (var unit in Host.Daemons)
        {
            await PlanReloadAsync(unit, FilesOfDaemon(unit), cancellationToken);
        }
    }

    /// <summary>
    /// Writes the certificates, and reloads only PostgreSQL and PgBouncer. The daemons need no reload, because they read certificates and
    /// passwords for each connection, and a reload would fail while those are invalid.
    /// </summary>
    public Task PlanCredentialsAsync(CancellationToken cancellationToken)
    {
        PlanFiles();
        return PlanServerReloadsAsync(cancellationToken);
    }

    /// <summary>
    /// The files whose change requires a reload of a daemon. The program counts, because a reload also replaces it. The password file and
    /// an external certificate do not, because the daemons read them for each use.
    /// </summary>
    private LoadedFiles FilesOfDaemon(string unit)
    {
        List<string> files = [HostTexts.ConfigFile];
        if (unit != HostRoles.AgentUnit && Host.Pooler is { } pooler)
        {
            files.Add(pooler.TemplateFile);
        }

        string[] readForEachUse = [Host.Config.Postgres.PasswordFile, Host.Config.Certificate.CertFile, Host.Config.Certificate.KeyFile];
        files.AddRange(Host.Files.Select(file => file.Path).Except(readForEachUse));
        return new(unit, files) { Version = Invariant($"{File.GetLastWriteTimeUtc(HostTexts.Program):o}") };
    }

    private void PlanFiles()
    {
        var outdated = plan.Declared.Copies(HostExport.ServerFolder(Host)).Select(plan.Resolve).Where(file => !file.IsCurrent).ToList();
        if (outdated.Count > 0)
        {
            plan.Add("files", $"write {string.Join(", ", outdated.Select(file => file.Path))}", () => Write(outdated));
        }
    }

    private void PlanConfigFile()
    {
        var file = new HostFile(HostTexts.ConfigFile, plan.Order.Config!);
        if (file.IsCurrent)
        {
            return;
        }

        var presentText = DurableFile.ReadOrEmpty(file.Path);
        var difference = "missing or invalid";
        if (plan.Before is { } before)
        {
            _previous = file with { Content = presentText };
            difference = string.Join(", ", ConfigChanges.Between(before.Config, Host.Config).DefaultIfEmpty("no option changes"));
        }

        List<HostFile> files = presentText.Length > 0 ? [new(PreviousFile, presentText), file] : [file];
        plan.Add("configuration", $"write {file.Path} ({difference})", () => Write(files));
    }

    private void PlanDirectories()
    {
        foreach (var path in plan.Declared.Directories.Where(IsUnprepared))
        {
            plan.Add("directory", $"create {path}", () => CreateDirectory(path));
        }
    }

    private void CreateDirectory(string path)
    {
        if (plan.Host.ServerDirectories.Contains(path) && IsFixedMountPoint(path))
        {
            // Only root can give a new volume away. pg_basebackup and pg_rewind must be able to read its lost+found.
            foreach (var directory in new[] { Path.Combine(path, BackupLocation.LostAndFound), path }.Where(Directory.Exists))
            {
                plan.Account.Own(directory);
            }

            return;
        }

        PrivateDirectory.Create(path, plan.Account);
    }

    /// <summary>
    /// True for a volume of root whose path no other user can redirect. A mount point cannot be renamed, so its own parent may belong to
    /// postgres, as that user's home does.
    /// </summary>
    private static bool IsFixedMountPoint(string path)
    {
        for (var above = Directory.GetParent(path)?.Parent; above is not null; above = above.Parent)
        {
            if (OsAccount.OwnerOf(above.FullName) != 0)
            {
                return false;
            }
        }

        return RealPath.Of(path) == path && MountPoints.Contains(path) && OsAccount.OwnerOf(path) == 0;
    }

    /// <summary>True for a missing directory, and for an empty one of root, which is a new mount point.</summary>
    private bool IsUnprepared(string path)
    {
        // With root_squash, only postgres can see into a repository.
        using (FileSystemIdentity.Of(plan.Account))
        {
            if (!Directory.Exists(path))
            {
                return true;
            }

            if (OsAccount.OwnerOf(path) != 0)
            {
                return false;
            }
        }

        return Directory.EnumerateFileSystemEntries(path).All(entry => Path.GetFileName(entry) == "lost+found");
    }

    private async Task PlanServerReloadsAsync(CancellationToken cancellationToken)
    {
        var (tls, external) = (Host.Config.Tls, Host.Config.Certificate);
        List<string> files = [tls.CaFile, tls.CertFile, tls.KeyFile];
        if (external.IsExternal)
        {
            files.AddRange(external.CaFile, external.CertFile, external.KeyFile);
        }

        if (Host.Node is not null)
        {
            PlanReload("PostgreSQL", new("postgresql", files), new LocalServer(plan).ReloadAsync);
        }

        if (Host.OwnPooler is not null)
        {
            await PlanReloadAsync(HostRoles.PoolerUnit, new(HostRoles.PoolerUnit, files), cancellationToken);
        }
    }

    private async Task PlanReloadAsync(string unit, LoadedFiles files, CancellationToken cancellationToken)
    {
        var isActive = (await plan.Systemd.ShowAsync(unit, cancellationToken)).IsActive;
        PlanReload(unit, files, async token =>
        {
            // isActive is the state at planning time. A unit that an earlier change of this plan has started has read the new files.
            if (isActive)
            {
                await ReloadAsync(unit, token);
            }
        });
    }

    private void PlanReload(string service, LoadedFiles files, Func<CancellationToken, Task> reload)
    {
        if (!files.AreCurrent(path => path == _template?.Path ? _template.Content : plan.Wanted(path)))
        {
            _outdated.Add(files);
            plan.Add("reload", $"reload {service}", async token =>
            {
                await reload(token);
                files.Remember();
            });
        }
    }

    private async Task ReloadAsync(string unit, CancellationToken cancellationToken)
    {
        try
        {
            await plan.Systemd.ChangeAsync(["reload", unit], cancellationToken);
        }
        catch (PgClusterException e)
        {
            // The next boot must not depend on a file that the daemon has rejected.
            _previous?.Write();
            var log = await plan.TryAsync(new("journalctl", ["--quiet", "--unit", unit, "--lines=4", "--output=cat"]), cancellationToken);
            throw new PgClusterException(
                e.Reason, $"could not reload {unit}, which keeps running: {log.Output.ReplaceLineEndings(" ")}", e);
        }
    }

    /// <summary>Writes files, after deleting the records of what the services have loaded. See <see cref="LoadedFiles.Forget"/>.</summary>
    private void Write(List<HostFile> files)
    {
        _outdated.ForEach(loaded => loaded.Forget());
        files.ForEach(file => file.Write());
    }
}
