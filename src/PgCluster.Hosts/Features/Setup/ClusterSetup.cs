using PgCluster.Engine.Access;
using PgCluster.Engine.Features.Backups;

namespace PgCluster.Hosts;

/// <summary>
/// The operation of New-PgCluster. It installs and configures the hosts over ssh, and starts the cluster: with empty servers, with the data
/// of a backup (-FromBackup), or with the servers that already run on the hosts (-Adopt).
/// </summary>
internal sealed class ClusterSetup(HostRequest hosts, ClusterSetupRequest arguments, TimeProvider time) : SetupOperation(hosts, time)
{
    /// <summary>The arguments, or what a prepared file says in their place.</summary>
    public ClusterSetupRequest Request => field ??= Prepared?.Complete(arguments) ?? arguments;

    public override string ConnectionString => Request.HasData
        ? base.ConnectionString
        : $"{UriOf(ClusterBlueprint.ApplicationRole)}&passfile={string.Join('/', PasswordFile.Split('/').Select(Uri.EscapeDataString))}";

    public override IReadOnlyList<PreflightCheck> Warnings => [.. LostCluster.Warnings, .. base.Warnings];

    /// <summary>Null without -FromFile.</summary>
    private PreparedSetup? Prepared => field ??= arguments.File is null || arguments.Adopt ? null : new(arguments.File, Folder);

    private LostConfiguration LostCluster => field ??= new(Folder, Fleet, Tasks);

    /// <summary>The surveys of the nodes. Fleet.Hosts has them first, and the witness last.</summary>
    private HostSurvey[] Nodes => [.. Fleet.Hosts.Take(Request.Nodes.Count).Select(host => host.Survey)];

    /// <summary>
    /// True if a server has the application's role, which means that an earlier run has got far enough for the cluster to be in use.
    /// </summary>
    private bool HasApplication => Nodes.Any(node => node.Roles.Contains(ClusterBlueprint.ApplicationRole));

    private string PassphraseFile => Prepared?.Config.Backup.PassphraseFile ?? Folder.In(BackupDraft.PassphraseFile);

    /// <summary>Empty for none, and for a file that only the hosts have.</summary>
    private string Passphrase => Folder.NameOf(PassphraseFile) is { } name ? Folder.Read(Folder.In(name)) : "";

    /// <summary>True if an earlier run has begun to set up these hosts.</summary>
    private bool IsContinued => Folder.Authorities.Exist && Fleet.Hosts.Exists(Fleet.IsOurs);

    public override async Task<OperationPlan> PlanAsync(CancellationToken cancellationToken)
    {
        Request.Verify();
        var blueprint = Pass(Prepared?.Checks ?? []) ? await SurveyAsync(cancellationToken) : null;
        var kind = Request.Adopt ? OperationKinds.AdoptHosts : OperationKinds.CreateHosts;
        return CreatePlan(new OperationPlan { Kind = kind, Cluster = Request.Name, Checks = Checks }, () => AddSteps(blueprint!));
    }

    /// <inheritdoc cref="Assess"/>
    private async Task<ClusterBlueprint?> SurveyAsync(CancellationToken cancellationToken)
    {
        // A prepared file has its own [backup].
        var backup = Prepared is null ? BackupDraft.Create(Request, Folder) : [];
        Prepared?.DraftFiles(Request.FromBackup);
        var targets = Request.Nodes.Append(Request.Witness).OfType<string>().Select(SshTarget.Parse).ToList();
        var surveys = targets.Select(target => Fleet.SurveyAsync(target, SurveyScript(target, backup), cancellationToken));
        Fleet.Hosts.AddRange(await Task.WhenAll(surveys));
        var blueprint = Assess(backup);
        if (blueprint is not null && Store.IsExternal && !Pass(await Store.External.CheckNewAsync(IsContinued, cancellationToken)))
        {
            return null;
        }

        return blueprint;
    }

    private string SurveyScript(SshTarget target, Dictionary<string, string> backup)
    {
        var dataDirectory = ClusterBlueprint.DataDirectoryOf(Request.Name);
        var directories = Prepared?.DirectoriesOf(target.Name!) ?? [dataDirectory];
        List<string> mustBeEmpty = [HostTexts.ConfigFile, EtcdSettings.DataDirectory(Request.Name), HostPlatform.Paths.PoolerTemplate];
        if (!Request.Adopt)
        {
            mustBeEmpty.AddRange(directories);
        }

        var script = HostScripts.Survey(mustBeEmpty)
            + (Prepared?.SurveyScript(target.Name!) ?? HostScripts.SurveyNewHost(dataDirectory, packages: []))
            + HostScripts.SurveyDirectories(directories);
        if (Request.BackupRepository is ['/', ..] directory)
        {
            var stanza = Prepared?.Config.Backup.Stanza ?? backup.GetValueOrDefault("stanza", "").Trim('"');
            script += HostScripts.SurveyRepository(directory, stanza.Length > 0 ? stanza : Request.Name);
        }

        return script + HostScripts.SurveyAddress(new() { Ip = VirtualAddressConfig.Normalize(Request.VirtualAddress ?? "") ?? "" });
    }

    /// <summary>Records the checks, and returns the cluster to set up; null at the first failure.</summary>
    private ClusterBlueprint? Assess(Dictionary<string, string> backup)
    {
        if (!Pass(Fleet.Hosts.Select(host => host.Obstacle ?? HostChecks.Access(host.Survey))))
        {
            return null;
        }

        if (!Pass(HostChecks.Distinct(Fleet.Hosts.Select(host => (host.Name, host.Survey.Address)), [ClusterBlueprint.Operator])))
        {
            return null;
        }

        if (Request.Adopt && !CheckServers())
        {
            return null;
        }

        var blueprint = CreateBlueprint(backup);
        if (!Declare(blueprint) || !Pass(Fleet.Hosts.SelectMany(host => CheckHost(host, blueprint))))
        {
            return null;
        }

        if (!Pass(FolderChecks.SharedFiles(Folder)) || !CheckCertificates(Fleet.Hosts))
        {
            return null;
        }

        if (!Pass(CheckRepository(blueprint)) || !Pass(AddressChecks.Run(Folder.Config, Nodes)))
        {
            return null;
        }

        return Pass(HostFleet.CheckEtcd(Folder.Config, Fleet.Hosts).Select(WithRemedy)) ? blueprint : null;
    }

    private static PreflightCheck WithRemedy(PreflightCheck foreignEtcd) =>
        foreignEtcd with { Remedy = "use hosts without another etcd, or share that etcd with ownership.etcd in a prepared file" };

    private bool CheckServers()
    {
        if (!Pass(RunningServerChecks.OneCluster(Nodes)))
        {
            return false;
        }

        var primary = Nodes.First(node => node.Servers[0].IsPrimary);
        return Pass([.. RunningServerChecks.Adoptable(primary, Request.Database, IsContinued), RunningServerChecks.FindMd5(primary)]);
    }

    // Version 0 stands for "none is offered". CheckHost then refuses the plan.
    private ClusterBlueprint CreateBlueprint(Dictionary<string, string> backup) =>
        new(Request.Name, Request.Database, ChooseVersion() ?? 0, Request.AllowFrom, [.. Nodes.Select(NodeOf)], Request.Adopt)
        {
            Witness = Request.Witness is null ? null : new(Fleet.Hosts[^1].Name, Fleet.Hosts[^1].Survey.Address),
            Backup = backup,
            VirtualAddress = Request.VirtualAddress,
            IsRestored = Request.FromBackup,
        };

    /// <summary>The major version of PostgreSQL; null if the first node's repositories offer none.</summary>
    private int? ChooseVersion()
    {
        if (Request.Adopt)
        {
            return Nodes[0].Servers[0].Version;
        }

        return Request.PostgresVersion
            ?? RepositoryChecks.VersionOf(Nodes[0].StanzaInfo, Passphrase)
            ?? HostPlatform.Current.DefaultPostgresVersion(Nodes[0]);
    }

    private PlannedNode NodeOf(HostSurvey host)
    {
        if (!Request.Adopt)
        {
            var dataDirectory = ClusterBlueprint.DataDirectoryOf(Request.Name);
            return new(host.Name, host.Address, ClusterBlueprint.PostgresPort, dataDirectory, ConfigFile: null);
        }

        var server = host.Servers[0];
        return new(host.Name, host.Address, server.Port, server.DataDirectory, server.SeparateConfigFile);
    }

    /// <summary>Drafts cluster.toml. The file of an earlier run stays, and must match the arguments.</summary>
    private bool Declare(ClusterBlueprint blueprint)
    {
        var document = Prepared?.File.Complete(Folder, blueprint.PostgresVersion) ?? new(blueprint.ToToml(), Folder.ConfigFile);
        if (Prepared is not null && Folder.HasConfig)
        {
            return Pass(Prepared.Continue(document.Config, isInUse: HasApplication));
        }

        if (!Folder.HasConfig)
        {
            Folder.Document = document;
            Folder.Readers = [];
        }

        if (ArgumentsIn(Folder.Config).SequenceEqual(ArgumentsIn(document.Config)))
        {
            return true;
        }

        return Pass(new PreflightCheck(
            "SameCluster", CheckStatus.Failed, $"{Folder.ConfigFile} already exists and does not match these arguments",
            "repeat the arguments of the first run, or choose another folder with -Path", Reason.InvalidArgument));
    }

    /// <summary>The values of a configuration that follow from the arguments.</summary>
    private string[] ArgumentsIn(ClusterConfig config) =>
    [
        config.Name,
        config.Postgres.Database,
        config.Postgres.BinDirectory,
        config.Postgres.User,
        .. config.Postgres.AllowFrom,
        Request.BackupRepository is null ? "" : config.Backup.Repository,
        config.VirtualAddress.Ip,
        .. HostRoles.All(config).Select(host => $"{host.Kind} {host.Name} {host.Address}").Order(StringComparer.Ordinal),
    ];

    private List<PreflightCheck?> CheckHost(ManagedHost host, ClusterBlueprint blueprint)
    {
        var needs = Fleet.NeedsOf(Fleet.RolesOf(host.Name), blueprint.PostgresVersion == 0 ? null : blueprint.PostgresVersion);
        if (Request.Adopt)
        {
            needs = needs with { NewServerPort = null };
        }

        List<PreflightCheck?> checks = [.. HostChecks.Run(host.Survey, needs)];
        var roles = Fleet.RolesOf(host.Name);
        if (Prepared is not null)
        {
            checks.AddRange(PreparedChecks.OnHost(roles, host.Survey, Nodes, blueprint.PostgresVersion));
        }
        else
        {
            var directories = roles.ServerDirectories.Select(host.Survey.DirectoryAt);
            checks.AddRange(directories.Select(directory => DirectoryChecks.FindUnmounted(host.Name, directory)));
        }

        if (!IsContinued)
        {
            return checks;
        }

        checks.Add(Folder.Revisions.Check(host.Name, host.Survey.Revision));
        var isClusterRunning = !Request.Adopt && Nodes.Any(node => node.Servers.Count > 0);
        if (isClusterRunning && !Fleet.IsOurs(host))
        {
            checks.Add(new("SameCluster", CheckStatus.Failed, $"the cluster is running, and {host.Name} has lost its files",
                $"run Add-PgClusterNode {host.Name} -Install", Reason.InvalidArgument));
        }

        return checks;
    }

    private List<PreflightCheck?> CheckRepository(ClusterBlueprint blueprint)
    {
        if (Request.BackupRepository is null)
        {
            return [];
        }

        var backup = Folder.Config.Backup;
        var stanza = Nodes[0].StanzaInfo;
        List<PreflightCheck?> checks = [.. RepositoryChecks.Shared(backup, Nodes)];
        if (backup.IsDirectory)
        {
            checks.Add(FindStanzaObstacle(backup, stanza, blueprint.PostgresVersion));
        }

        // A file that only the hosts have cannot be read here.
        var isPassphraseOnHosts = PassphraseFile.Length > 0 && Folder.NameOf(PassphraseFile) is null;
        if (!isPassphraseOnHosts)
        {
            checks.Add(RepositoryChecks.Passphrase(stanza, Passphrase));
        }

        if (!Request.FromBackup && Passphrase.Length > 0)
        {
            checks.Add(RepositoryChecks.KeepPassphrase(PassphraseFile));
        }

        return checks;
    }

    private PreflightCheck? FindStanzaObstacle(BackupConfig backup, byte[] stanza, int postgresVersion)
    {
        var hasStanza = stanza.Length > 0;
        if (Request.FromBackup && !hasStanza)
        {
            return Failure($"has no backups of {Request.Name}", "check the path, and use the lost cluster's name");
        }

        var createsData = !Request.HasData && !IsContinued;
        if (createsData && hasStanza && !backup.ReadOnly)
        {
            return Failure($"has the backups of another cluster named {Request.Name}",
                "use -FromBackup to restore them, or choose another repository");
        }

        if (RepositoryChecks.VersionOf(stanza, Passphrase) is { } version && version != postgresVersion)
        {
            return Failure(Invariant($"has backups of PostgreSQL {version}"), "omit -PostgresVersion");
        }

        return null;

        PreflightCheck Failure(string problem, string remedy) =>
            new("BackupRepository", CheckStatus.Failed, $"{backup.Repository} {problem}", remedy, Reason.InvalidArgument);
    }

    private void AddSteps(ClusterBlueprint blueprint)
    {
        AddSave($"write the configuration, certificates and passwords to {Folder.Path}", () =>
        {
            Folder.Remember(Fleet.Hosts.Select(host => host.Survey.Target));
            Folder.Draft(PasswordFile, File.Exists(PasswordFile) ? Folder.Read(PasswordFile) : ClusterFolder.NewPasswords(blueprint.Roles));
        });
        AddHostSteps(blueprint.PostgresVersion);
        if (Request.Adopt)
        {
            Add("initialize", "adopt the running servers without a restart", InitializeAsync);
        }
        else
        {
            Add("initialize", "create the primary and its standbys", InitializeAsync);
            var text = Request.FromBackup
                ? "apply the lost cluster's settings and access rules, with its locales and packages"
                : "size memory and WAL for the hosts";
            Add("settings", text, token => ConfigureAsync(blueprint.PostgresVersion, token));
        }

        var archives = Request.BackupRepository is not null && !Folder.Config.Backup.ReadOnly;
        if (archives)
        {
            Add("archive", "start archiving WAL", Tasks.EnableArchivingAsync);
        }

        if (Request.FromBackup)
        {
            Add("restore", "restore the newest backup and all archived WAL", RestoreAsync, UnlimitedTimeout);
        }

        if (!Request.HasData)
        {
            AddEach("role", $"create the role {ClusterBlueprint.ApplicationRole} as the owner of {Request.Database}", Fleet.Nodes,
                name => WithPassword(HostTask.CreateApplication, name, ClusterBlueprint.ApplicationRole));
        }

        AddEach("probe", $"create the role {ProbeRole.Name}", Fleet.Nodes, name => Fleet.Order(HostTask.CreateProbe, name));
        if (archives)
        {
            Add("backup", "take the first backup", Tasks.BackUpAsync, UnlimitedTimeout);
        }

        AddVerify();
    }

    private void AddHostSteps(int version)
    {
        var userId = RepositoryChecks.UserId(Nodes);
        var ownership = Folder.Config.Ownership;
        var programs = (ownership.OwnsPoolers ? ", PgBouncer" : "") + (ownership.OwnsEtcd ? ", etcd" : "");
        AddEach("install", Invariant($"install PostgreSQL {version}{programs} and PgCluster"), Fleet.Hosts,
            name => Fleet.Order(HostTask.Install, name) with { PostgresVersion = version, PostgresUserId = userId });
        AddEach("files", $"copy the certificates to {HostTexts.Folder}", Fleet.Hosts, name => Fleet.Order(HostTask.Credentials, name));
        if (Request.Adopt)
        {
            AddEach("access", $"create the superuser {ClusterBlueprint.AgentRole} and add pg_hba.conf entries for agents and poolers",
                Fleet.Nodes, name => WithPassword(HostTask.Adopt, name, ClusterBlueprint.AgentRole));
        }

        var identity = EtcdIdentity.OfCreation(Request.Name, Fleet.Hosts.Select(host => host.Survey.Etcd.Settings));
        AddEach("services", "configure and start the services", Fleet.Hosts,
            name => Fleet.Order(HostTask.Configure, name) with
            {
                IsNewCluster = true, RestrictsPeers = true, EtcdToken = identity, Directories = Prepared?.DirectoriesOf(name) ?? [],
            });

        // etcd enforces its roles only if the cluster directory has the file that lists the read-only credentials. A directory of version
        // 0.2.0 lacks that file, and its read-only credentials would lose their access.
        AddUsers(enforces: Folder.Read(Folder.ReadersFile).Length > 0);
    }

    private HostOrder WithPassword(HostTask task, string host, string role) =>
        Fleet.Order(task, host) with { Passwords = new() { [role] = Folder.PasswordOf(role) } };

    private async Task<string> InitializeAsync(CancellationToken cancellationToken)
    {
        await Tasks.InitializeAsync(isNew: !Request.Adopt, cancellationToken);
        var nodes = await Tasks.WaitAsync(nodes: null, timeout: null, cancellationToken);
        return $"{nodes.First(node => node.Role == NodeRole.Primary).Name} is the primary";
    }

    private async Task ConfigureAsync(int version, CancellationToken cancellationToken)
    {
        // A repeated run leaves the settings of a cluster that may be in use.
        if (HasApplication || await IsRestoredAsync(cancellationToken))
        {
            return;
        }

        Fleet.PostgresVersion = version;
        var hasLostSettings = Request.FromBackup && await LostCluster.ApplyAsync(cancellationToken);
        if (!hasLostSettings)
        {
            var sizes = ServerSizing.For(Nodes.Min(node => node.MemoryBytes), Nodes.Min(node => node.DiskBytes));
            await Tasks.SetAsync(sizes, cancellationToken);
        }

        await Tasks.RestartPendingAsync(cancellationToken);
    }

    private Task<bool> IsRestoredAsync(CancellationToken cancellationToken) => Store.HasKeyAsync(StoreKeys.Restore, cancellationToken);

    private async Task RestoreAsync(CancellationToken cancellationToken)
    {
        await Tasks.RunAsync(cluster => PrepareRestoreAsync(cluster, cancellationToken), cancellationToken);
        await Tasks.WaitAsync(nodes: null, UnlimitedTimeout, cancellationToken);
        if ((await Store.ReadRestoreAsync(cancellationToken))?.ReachedAt is { } reached)
        {
            LostCluster.Warnings.Add(new("RestoreTarget", CheckStatus.Warning,
                $"the restored data is as of {RestorableRanges.Text(reached)}, and later commits were not archived"));
        }

        await Tasks.UseAsync(cluster => cluster.Backups.CompleteRestoreAsync(cancellationToken));
        LostCluster.Forget();
    }

    /// <summary>Null if an earlier run has restored the data.</summary>
    private async Task<IOperation?> PrepareRestoreAsync(ClusterConnection cluster, CancellationToken cancellationToken)
    {
        if (await IsRestoredAsync(cancellationToken))
        {
            return null;
        }

        var restore = await cluster.PrepareAsync(new RestoreRequest { To = "latest", Why = Why, Actor = Actor }, null, cancellationToken);

        // A restore replaces all data, so it must not run on a cluster that may be in use. One sign of that is the application's role. The
        // other is that this cluster took the backups itself: the check RestoreIdentity warns only of another cluster's backups.
        var areBackupsForeign = restore.Plan.Checks.Any(check => check is { Name: "RestoreIdentity", Status: CheckStatus.Warning });
        var wouldRestoreOwnBackups = restore.Plan.Refusal is null && !areBackupsForeign;
        if (HasApplication || wouldRestoreOwnBackups)
        {
            throw new PgClusterException(Reason.InvalidArgument, "the cluster already exists; use Restore-PgCluster to replace its data");
        }

        return restore;
    }
}
