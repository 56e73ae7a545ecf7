using PgCluster.Adapters.Postgres;
using PgCluster.Adapters.Sites;
using PgCluster.Engine.Poolers;

namespace PgCluster.Hosts;

/// <summary>Stops this host's services, and deletes what the setup has written. The workstation then removes the package.</summary>
internal sealed class HostCleanup(HostPlan plan)
{
    private const string KeptDataFile = HostTexts.Folder + "/kept-data";

    // The files that the agent keeps next to a data directory.
    private static readonly string[] DataSuffixes =
        [".before-*", ".discarded-wal-*", ".diverged-*", ".guard", ".pgbackrest", ".pgcluster-*", ".recovery.log"];

    private HostRoles Host => plan.Host;

    private bool Uninstalls => plan.Order.Task == HostTask.Uninstall;

    public async Task PlanAsync(CancellationToken cancellationToken)
    {
        var etcd = await new EtcdService(plan).FindOwnerAsync(cancellationToken);
        CheckDataDirectory();
        if (plan.Order.RemovesData && new HostVolumes(plan).FindUnmounted() is { } unmounted)
        {
            plan.Checks.Add(unmounted);
        }

        await PlanUnitsAsync(stopsEtcd: Uninstalls && etcd.IsOurs, cancellationToken);
        if (plan.Order.KeepsServer)
        {
            await new AgentWithdrawal(plan).PlanAsync(cancellationToken);
            HostPlatform.Current.PlanServerRelease(plan, Host.Node!);
        }
        else if (Host.Node is { } node)
        {
            PlanServer(node);
        }

        if (Uninstalls)
        {
            plan.Add("files", "delete the settings of the services", () =>
            {
                DeleteEtcdFiles(etcd);
                DeleteFiles();
            });
        }
    }

    /// <summary>
    /// Refuses to delete a data directory that is not the one in the host's own records. Otherwise an edit of data_directory in the cluster
    /// directory could delete another server.
    /// </summary>
    private void CheckDataDirectory()
    {
        var declared = Host.Node?.DataDirectory;
        var recorded = plan.Before?.Node?.DataDirectory ?? DurableFile.ReadOrEmpty(KeptDataFile);
        if (plan.Order.RemovesData && Directory.Exists(declared) && declared != recorded)
        {
            plan.Checks.Add(new("FixedOption", CheckStatus.Failed, $"{Host.Name} has no record that {declared} belongs to this cluster",
                "correct data_directory, or omit -RemoveData and delete the data yourself", Reason.ForeignServer));
        }
    }

    private async Task PlanUnitsAsync(bool stopsEtcd, CancellationToken cancellationToken)
    {
        // The units stop in the reverse order of their start. The address helper is always included, because it may still be enabled from
        // an earlier configuration.
        var units = Host.Units.Except([HostRoles.EtcdUnit]).Reverse().Union([HostRoles.AddressUnit]).ToList();
        if (stopsEtcd)
        {
            units.Add(HostRoles.EtcdUnit);
        }

        foreach (var unit in units)
        {
            if (await plan.Systemd.ShowAsync(unit, cancellationToken) is { IsInstalled: true, IsMasked: false })
            {
                plan.Add("stop", $"stop {unit}", token => plan.Systemd.ChangeAsync(["disable", "--now", unit], token));
            }
        }
    }

    private void PlanServer(NodeConfig node)
    {
        plan.Add("stop", "stop PostgreSQL", new LocalServer(plan).StopAsync);
        plan.Add("stop", "stop the software watchdog and temporary servers",
            token => plan.TryAsync(new("systemctl", ["kill", "--signal=KILL", HostRoles.AgentUnit]), token));
        if (!Uninstalls)
        {
            return;
        }

        HostPlatform.Current.PlanServerRelease(plan, node);
        if (plan.Order.RemovesData)
        {
            plan.Add("data", $"delete the content of {node.DataDirectory}", () => DeleteData(node.DataDirectory.TrimEnd('/')));
        }

        // Only the host's own file proves that the directory is this node's. An edit in the cluster directory could name another server's.
        if (plan.Order.RemovesData && node.WalDirectory.Length > 0 && node.WalDirectory == plan.Before?.Node?.WalDirectory)
        {
            plan.Add("data", $"delete the WAL in {node.WalDirectory}", () => DeleteWal(node.WalDirectory.TrimEnd('/')));
        }
    }

    private void DeleteData(string data)
    {
        using var identity = FileSystemIdentity.Of(plan.Account);
        var version = Invariant($"PG_{PostgresBinaries.ReadMajor(data)}_*");
        foreach (var tablespace in Directory.Exists($"{data}/pg_tblspc") ? Directory.GetDirectories($"{data}/pg_tblspc") : [])
        {
            Delete($"{tablespace}/{version}");
        }

        // pg_wal may be a link to a directory that has other files too, so only the WAL files in it are deleted.
        var outside = OutsidePrefixesOf(data).SelectMany(prefix => DataSuffixes.Select(suffix => prefix + suffix));
        Delete([$"{data}/pg_wal/0000*", .. outside, $"{data}/*"]);
    }

    /// <summary>The agent keeps files beside the data directory or, if it cannot write there, in the home directory.</summary>
    private string[] OutsidePrefixesOf(string data) =>
        [data, OutsideFiles.PrefixIn(plan.Account.Home ?? HostPlatform.Paths.PostgresHome, RealPath.Of(data))];

    /// <summary>Deletes only what PostgreSQL and the agent have created, so that the directory can serve a new node.</summary>
    private void DeleteWal(string wal)
    {
        using var identity = FileSystemIdentity.Of(plan.Account);
        Delete($"{wal}/0000*", $"{wal}/archive_status", $"{wal}/summaries", $"{wal}/pgsql_tmp.*", $"{wal}/pgcluster*");
    }

    private void DeleteEtcdFiles(EtcdOwnership etcd)
    {
        if (etcd.IsOurs)
        {
            using var identity = FileSystemIdentity.Of(HostPlan.AccountNamed("etcd"));
            Delete(EtcdSettings.DataDirectory(Host.Config.Name), EtcdSettings.DataDirectory(Host.Config.Name) + ".before-*");
        }

        // A host that was never a member may have the certificates for a forced move.
        var holder = PemText.Read(DurableFile.ReadOrEmpty(EtcdSettings.MemberFiles + "pem"))?.Names[0];
        if (etcd.IsOurs || (Host.Config.Ownership.OwnsEtcd && holder == EtcdSettings.MemberSubject && etcd.Foreign is null))
        {
            Delete($"{EtcdSettings.Folder}/ca.pem", EtcdSettings.HostFiles + "*", EtcdSettings.MemberFiles + "*");
        }

        if (etcd.IsOurs)
        {
            Delete(DeclaredHost.EtcdDropIn.Path, EtcdSettings.File);
        }
    }

    private void DeleteFiles()
    {
        if (Host.OwnPooler is { } pooler)
        {
            using var identity = FileSystemIdentity.At(pooler.ConfigFile, plan.Account);
            if (File.Exists(pooler.TemplateFile))
            {
                File.Move(pooler.TemplateFile, pooler.TemplateFile + ".previous", overwrite: true);
            }

            Delete(pooler.ConfigFile, ProductionTemplate.LoginsFile(pooler) + "*", ProductionTemplate.AuthFile(pooler));
        }

        if (Host.Node is { } node && !plan.Order.KeepsSecrets)
        {
            using var identity = FileSystemIdentity.Of(plan.Account);
            Delete([.. OutsidePrefixesOf(node.DataDirectory).Select(prefix => prefix + ".pgbackrest/pgbackrest.conf")]);
        }

        Delete([.. plan.UnitFiles.Select(file => file.Path), .. HostPlatform.Current.OwnFiles, LoadedFiles.Folder]);
        Delete(SiteFiles.Folder, CertificateConfig.AcceptedFolder);

        if (plan.Order.KeepsSecrets && plan.Before?.Node is { } kept)
        {
            // The configuration is deleted below. This record lets a later removal with -RemoveData recognize the data directory.
            new HostFile(KeptDataFile, kept.DataDirectory).Write();
        }

        // Last, because a repeated run recognizes the host by these files.
        if (plan.Order.KeepsSecrets)
        {
            Delete($"{HostTexts.Folder}/etcd", HostTexts.ConfigFile + "*");
        }
        else
        {
            Delete(HostTexts.Folder);
        }
    }

    /// <param name="patterns">Paths whose last part may have wildcards.</param>
    private static void Delete(params string[] patterns)
    {
        foreach (var pattern in patterns.Where(pattern => Directory.Exists(Path.GetDirectoryName(pattern))))
        {
            var found = new DirectoryInfo(Path.GetDirectoryName(pattern)!).GetFileSystemInfos(Path.GetFileName(pattern));
            foreach (var entry in found.Where(entry => entry.Name != "lost+found"))
            {
                DirectoryTree.Delete(entry);
            }
        }
    }
}
