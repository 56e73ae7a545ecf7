using PgCluster.Engine.Access;
using PgCluster.Engine.Features.Sites;

namespace PgCluster.Hosts;

/// <summary>
/// The operation of Add-PgClusterNode -Install. It adds a whole host (a node, a witness or a separate pooler), or sets an emptied one up
/// again. The new host gets the directory layout and the files of an existing node, its <i>model</i>.
/// </summary>
/// <remarks>
/// A replaced host usually leaves after the new one works. If both have the same name or address, the replaced host must leave first, and
/// is called the <i>predecessor</i>.
/// </remarks>
/// <param name="node">
/// The arguments. Its Host is the ssh destination. If its DataDirectory is empty, the new node gets the primary's.
/// </param>
internal sealed class HostInstallation(HostRequest request, AddNodeRequest node, TimeProvider time) : HostListOperation(request, time)
{
    public string? Replaces { get; init; }

    /// <summary>Null for the kind of the replaced host, or else a node.</summary>
    public HostKind? Kind { get; init; }

    /// <summary>The new host's name. If the configuration has that name in another case, its spelling is used.</summary>
    private string Name => field ??= HostRoles.Find(Folder.Config, node.Name)?.Name ?? node.Name;

    /// <summary>The operator's choice, or else the site of the host that this one replaces. Null for the default.</summary>
    private string? Site
    {
        get
        {
            if (node.Site is { } named)
            {
                return SiteConfig.Normalize(named);
            }

            var replaced = HostRoles.Find(Folder.Config, Replaces ?? Name);
            var hasOnlyDefaultSite = Folder.Config.SiteNames is [SiteConfig.Main];
            return replaced is { Site.Length: > 0 } && !hasOnlyDefaultSite ? replaced.Site : null;
        }
    }

    public override async Task<OperationPlan> PlanAsync(CancellationToken cancellationToken)
    {
        var arrival = await AssessAsync(cancellationToken);
        return CreatePlan(OperationKinds.AddHost, Name, () => AddSteps(arrival!));
    }

    /// <summary>Records the checks, and returns what will be done; null at the first failure.</summary>
    private async Task<Arrival?> AssessAsync(CancellationToken cancellationToken)
    {
        if (!CheckDirectory() || !Pass(SiteMemberChecks.Name(Folder.Config, Name, node.Site)) || !await ReadClusterAsync(cancellationToken))
        {
            return null;
        }

        var departures = await FindDeparturesAsync(cancellationToken);
        if (!await SurveyClusterAsync(departures, cancellationToken) || ChooseModel() is not { } model)
        {
            return null;
        }

        var host = await SurveyHostAsync(model, cancellationToken);
        if (!Pass(host.Obstacle) || Decide(host, model, departures) is not { } arrival)
        {
            return null;
        }

        if (!IsValid(Without(arrival.DocumentWithEtcd, arrival.Departures)) || !Pass(CheckHost(arrival)))
        {
            return null;
        }

        if (!await CheckStoreAsync(arrival.EtcdMembers, arrival.Predecessor?.Name ?? Name, cancellationToken))
        {
            return null;
        }

        return await ValidateAsync(cancellationToken) && await CheckMembershipAsync(arrival, cancellationToken) ? arrival : null;
    }

    /// <summary>The nodes of cluster.toml that were removed from the cluster without -Uninstall.</summary>
    private IEnumerable<string> RemovedNodes() =>
        Folder.Config.Nodes.Select(listed => listed.Name).Except([.. Running.Select(running => running.Name), Name]);

    /// <summary>The replaced host, and those removed nodes whose hosts are down.</summary>
    private async Task<List<Departure>> FindDeparturesAsync(CancellationToken cancellationToken)
    {
        List<Departure> departures = [];
        if (Replaces is not null)
        {
            departures.Add(await FindAsync(Replaces, cancellationToken));
        }

        foreach (var name in RemovedNodes().Except([.. departures.Select(departure => departure.Name), .. Fleet.Excluded]))
        {
            var removed = await FindAsync(name, cancellationToken);
            if (removed.Host is null)
            {
                departures.Add(removed);
            }
        }

        return departures;
    }

    /// <summary>
    /// Surveys the hosts of the cluster, except the new one and those that are down or removed. False if a check has failed.
    /// </summary>
    private async Task<bool> SurveyClusterAsync(List<Departure> departures, CancellationToken cancellationToken)
    {
        var gone = departures.Where(departure => departure.Host is null || departure.Roles is null).Select(departure => departure.Name);
        string[] absent = [Name, .. RemovedNodes(), .. gone];
        if (!Pass(await Fleet.AddAllAsync(absent, cancellationToken)) || !await ObserveAsync(absent, cancellationToken))
        {
            return false;
        }

        if (!node.Wait && departures.Exists(departure => departure.Host is not null))
        {
            return Pass(new PreflightCheck(
                "WellFormed", CheckStatus.Failed, "a running host is removed only after its replacement streams", "omit -NoWait",
                Reason.InvalidArgument));
        }

        return true;
    }

    /// <summary>
    /// Chooses the node whose layout and files the new host gets: the last one with a running server. That is the primary, unless the
    /// primary's host is the one being set up.
    /// </summary>
    private ManagedHost? ChooseModel()
    {
        var model = Fleet.Nodes.LastOrDefault(other => other.Survey.Servers.Count == 1);
        var hasPrimary = Running.Any(other => other is { Role: NodeRole.Primary, State: NodeState.Running });
        if (model is null || !hasPrimary)
        {
            Pass(new PreflightCheck(
                "OnePrimary", CheckStatus.Failed, "found no running primary, or no other node with one running server",
                "check Get-PgClusterNode, and try again when the cluster has a primary", Reason.NoPrimary));
            return null;
        }

        return model;
    }

    private Task<ManagedHost> SurveyHostAsync(ManagedHost model, CancellationToken cancellationToken)
    {
        List<string> mustBeEmpty = [.. DirectoriesLike(model)];
        if (ServerOf(model).SeparateConfigFile is { } file)
        {
            mustBeEmpty.Add(file);
        }

        if (Folder.Config.Ownership.OwnsPoolers)
        {
            mustBeEmpty.Add(HostPlatform.Paths.PoolerTemplate);
        }

        var address = Folder.Config.AtSite(Site ?? SiteConfig.Main).VirtualAddress;
        var script = Fleet.SurveyOf(address, mustBeEmpty)
            + HostScripts.SurveyStore(Folder.Config)
            + HostScripts.SurveyFiles(ExternalFiles.NeededLike(model.Survey, Folder))
            + HostScripts.SurveyNewHost(DataDirectoryLike(model), [.. Fleet.Needs?.Packages ?? [], .. Folder.Config.Postgres.Packages])
            + HostScripts.SurveyDirectories(DirectoriesLike(model));

        // A bare name of a known host stands for the destination by which it was reached before.
        var isKnown = node.Host == node.Name && Replaces is null && HostRoles.Find(Folder.Config, Name) is not null;
        var recorded = isKnown ? Folder.TargetOf(Name) : null;
        return Fleet.SurveyAsync(recorded ?? SshTarget.Parse($"{Name}={node.Host}"), script, cancellationToken);
    }

    /// <summary>Decides the new configuration, and which of the departing hosts must leave first. Null if a check has failed.</summary>
    private Arrival? Decide(ManagedHost host, ManagedHost model, List<Departure> departures)
    {
        var address = host.Survey.Address;
        var known = HostRoles.Find(Folder.Config, Name);

        // FindDeparturesAsync lists the replaced host first.
        var replaced = Replaces is null ? null : departures[0].Roles;
        var kind = known?.Kind ?? Kind ?? replaced?.Kind ?? HostKind.Node;

        // A "replaced" host with the new host's name and address is the same host, which is only set up again, and does not leave.
        departures.RemoveAll(departure => departure.Name == Name && (departure.Roles?.Address ?? address) == address);

        // A host with only the name or only the address in common is the predecessor. The list keeps the hosts that leave afterwards.
        var predecessor = departures.Find(departure => departure.Name == Name || departure.Roles?.Address == address);
        departures.RemoveAll(departure => departure == predecessor);
        if (!Pass(CheckName(host, known, kind, inheritsName: predecessor?.Name == Name)))
        {
            return null;
        }

        var document = known is null ? Folder.Document : Folder.Document.Readdress(Name, known.Address, address);
        if (predecessor is not null && predecessor.Name != Name)
        {
            document = document.Without(predecessor.Name);
        }

        document = Declare(document, known, kind, address, model);
        if (!IsValid(document))
        {
            return null;
        }

        var unavailable = Folder.Hosts.Select(listed => listed.Name).Except([.. Fleet.Names, Name]);
        var members = EtcdPlacement.After(document.Config, departures.Select(departure => departure.Name), unavailable);
        return new(host, model, document, members) { Predecessor = predecessor, Departures = departures };
    }

    private PreflightCheck? CheckName(ManagedHost host, HostRoles? known, HostKind kind, bool inheritsName)
    {
        var address = host.Survey.Address;
        if (!host.HasOwnName)
        {
            return Failed($"{address} is set up as {host.CertifiedName}", "use an empty host");
        }

        if (Kind is not null && Kind != kind)
        {
            return Failed($"the cluster already has {Name} as a {kind.ToString().ToLowerInvariant()}",
                $"to give that host another role, run Remove-PgClusterNode {Name} -Uninstall first");
        }

        // The name is in use by a witness, a separate pooler, or a node that is still a member of the cluster.
        var isTaken = known is not null && (known.Node is null || Running.Any(other => other.Name == Name));
        if (isTaken && known!.Address != address && !inheritsName)
        {
            return Failed($"the cluster already has {Name}, at {known.Address}",
                $"choose another name; to move {Name} to a new host, add -Replace {Name}");
        }

        return null;

        static PreflightCheck Failed(string evidence, string remedy) =>
            new("NameIsFree", CheckStatus.Failed, evidence, remedy, Reason.InvalidArgument);
    }

    /// <summary>Appends the tables that the host lacks.</summary>
    private ConfigDocument Declare(ConfigDocument document, HostRoles? known, HostKind kind, string address, ManagedHost model)
    {
        var site = Site is null ? "" : $"site = {TomlText.Quote(Site)}\n";
        if (kind == HostKind.Node)
        {
            var server = ServerOf(model);
            var modelRoles = Fleet.RolesOf(model.Name);
            var planned = new PlannedNode(Name, address, server.Port, DataDirectoryLike(model), server.SeparateConfigFile)
                .Like(modelRoles.Node!);
            var poolerPort = modelRoles.Pooler?.Port ?? ClusterBlueprint.PoolerPort;
            var nodeTable = known is null ? planned.ToToml() + site : "";
            var getsPooler = known?.Pooler is null && Folder.Config.Ownership.OwnsPoolers;
            var poolerTable = getsPooler ? ClusterBlueprint.PoolerBeside(Name, address, poolerPort) : "";
            return document.Append(nodeTable + poolerTable);
        }

        if (known is not null)
        {
            return document;
        }

        var table = kind == HostKind.Witness
            ? ClusterBlueprint.WitnessTable(new(Name, address))
            : ClusterBlueprint.SeparatePooler(Name, address);
        return document.Append(table + site);
    }

    private List<PreflightCheck> CheckHost(Arrival arrival)
    {
        var roles = arrival.Roles;
        var survey = arrival.Host.Survey;
        var server = ServerOf(arrival.Model);
        List<PreflightCheck> checks = [.. HostChecks.Run(survey, Fleet.NeedsOf(roles, server.Version))];
        checks.AddRange(arrival.Departures.SelectMany(Consequences));
        var foreignEtcd = HostFleet.CheckEtcd(roles.Config, [.. Fleet.Hosts, arrival.Host]);
        checks.AddRange(foreignEtcd.Select(check => check with { Remedy = "use a host without another etcd" }));
        if (arrival.InheritsName)
        {
            // A host that has only changed its address is not lost.
            var predecessor = Fleet.IsOurs(arrival.Host) ? arrival.Predecessor! with { Host = arrival.Host } : arrival.Predecessor!;
            checks.AddRange(Consequences(predecessor));
        }

        PreflightCheck?[] ofOtherOwners =
        [
            ExternalStore.FindUnreachable(survey, roles.Config.Etcd),
            CertificateChecks.FindUnusable(Folder, roles, survey, Time.GetUtcNow()),
            ExternalFiles.FindExternalPooler(roles),
        ];
        checks.AddRange(ofOtherOwners.OfType<PreflightCheck>());
        if (arrival.IsNode)
        {
            checks.AddRange(ExternalFiles.FindMissing(survey, arrival.Model.Name));
            checks.AddRange(HostChecks.Standby(survey, arrival.Model.Survey));
            checks.AddRange(AddressChecks.OnNode(roles.VirtualAddress, survey));
            checks.AddRange(HostChecks.Databases(survey, Fleet.Needs));
            checks.AddRange(HostChecks.RequestedPackages(survey, roles.Config.Postgres, server.Version));
            checks.AddRange(DirectoriesLike(arrival.Model).SelectMany(directory => CheckVolume(arrival, directory)));
            checks.AddRange(RepositoryChecks.Shared(Folder.Config.Backup, [arrival.Model.Survey, survey]));
        }

        if (Site is not null && roles.Site != Site)
        {
            checks.Add(new(
                "NodeSite", CheckStatus.Failed, $"{Name} belongs to another site", "omit -Site, or choose a new name",
                Reason.InvalidArgument));
        }

        if (roles.Node is { } added)
        {
            // A postgresql.conf outside the data directory is copied from the model, and names the model's directory.
            var dataDirectory = DataDirectoryLike(arrival.Model);
            var copiesOtherDirectory = added.ConfigFile.Length > 0 && dataDirectory != server.DataDirectory;
            if (added.DataDirectory != dataDirectory || copiesOtherDirectory)
            {
                checks.Add(new("SameLayout", CheckStatus.Failed,
                    $"the configuration that {Name} receives has another data directory than {dataDirectory}",
                    "omit -DataDirectory", Reason.InvalidArgument));
            }
        }

        return checks;
    }

    private IEnumerable<PreflightCheck> CheckVolume(Arrival arrival, string path)
    {
        var directory = arrival.Host.Survey.DirectoryAt(path);
        if (DirectoryChecks.FindUnmounted(Name, directory) is { } unmounted)
        {
            yield return unmounted;
        }
        else if (DirectoryChecks.FindForgottenVolume(Name, directory, [arrival.Model.Survey]) is { } forgotten)
        {
            // A new host may have other disks than the old ones.
            yield return forgotten with { Status = CheckStatus.Warning };
        }
    }

    private async Task<bool> CheckMembershipAsync(Arrival arrival, CancellationToken cancellationToken)
    {
        var summary = await Tasks.UseAsync(cluster => cluster.GetClusterAsync(cancellationToken));
        var isKeptStopped = summary.SuspendedNodes.Any(other => other.Name == Name && other.KeepsStopped);
        if (node.Wait && arrival.IsNode && (summary.Suspension is not null || isKeptStopped))
        {
            return Pass(new PreflightCheck("ServerMayStart", CheckStatus.Failed,
                $"the agent would not start {Name} in maintenance mode, or while that node is kept stopped",
                summary.Suspension is null ? $"run Resume-PgClusterNode {Name} first" : "run Resume-PgCluster first"));
        }

        // A node with the new host's address must leave first. The others leave when the new node can take their place.
        if (arrival.Predecessor is { } predecessor && !arrival.InheritsName && Running.Any(other => other.Name == predecessor.Name))
        {
            var removal = await Tasks.UseAsync(cluster => cluster.PrepareAsync(RemovalOf(predecessor), cancellationToken));
            return Pass(removal.Plan.Checks.Where(check => check.Status == CheckStatus.Failed));
        }

        if (MembershipOf(arrival) is { } membership)
        {
            var addition = await Tasks.UseAsync(cluster => cluster.PrepareAsync(membership, cancellationToken));
            return Pass(addition.Plan.Checks);
        }

        return true;
    }

    /// <summary>
    /// The request that adds the node to the cluster's members in etcd. Null if the node is already a member at its new address, or if the
    /// host is not a node.
    /// </summary>
    private AddNodeRequest? MembershipOf(Arrival arrival)
    {
        if (arrival.Roles.Node is not { } added || Running.Any(other => other.Name == Name && other.Host == added.Host))
        {
            return null;
        }

        return node with
        {
            Name = Name,
            Host = added.Host,
            Port = added.Port,
            DataDirectory = added.DataDirectory,
            Agent = $"{added.Agent}",
            Http = $"{added.Http}",
            Site = Site,
            Wait = false,
            Relocates = Running.Any(other => other.Name == Name),
        };
    }

    private void AddSteps(Arrival arrival)
    {
        var roles = arrival.Roles;
        Fleet.Hosts.Add(arrival.Host);
        Fleet.Suspended = [.. Fleet.Suspended.Except([Name])];
        var installation = new HostOrder(HostTask.Install, Name, arrival.DocumentWithEtcd.Text)
        {
            PostgresVersion = ServerOf(arrival.Model).Version,
            PostgresUserId = arrival.Model.Survey.PostgresUserId,
            Needs = Fleet.Needs ?? DatabaseNeeds.None,
        };
        AddEach("install", $"install PgCluster and the packages of a {roles.Kind.ToString().ToLowerInvariant()}", [arrival.Host],
            _ => installation);
        AddPredecessorSteps(arrival);
        if (MembershipOf(arrival) is not null)
        {
            AddOn([Name], "member", $"add {Name} to the cluster's members", token => JoinAsync(arrival, token));
        }

        AddSave($"add {Name} to {Folder.ConfigFile}, and issue its certificates", () => SaveHost(arrival));
        AddUsers(enforces: false);
        AddMembers(arrival.EtcdMembers);
        if (roles.Witness is null)
        {
            // Each existing node takes the rules for its own address as the pattern for the new address. A host that only changes its
            // address has no such rules yet, so it takes those for the model's address.
            AddEach("access", $"add pg_hba.conf entries for {roles.Address}", NodesWithRules(arrival),
                name => Fleet.Order(HostTask.Admit, name) with { Subject = Name, Model = name == Name ? arrival.Model.Name : name });
        }

        AddOn([Name], "services", "copy the configuration, and start the services", token => StartAsync(arrival, token));
        AddRollout(Fleet.Names.Except([Name]));
        if (node.Wait && arrival.IsNode)
        {
            AddOn([Name], "stream", $"wait until {Name} has the data and is streaming",
                token => Tasks.WaitAsync([Name], node.Timeout, token), node.Timeout + StepTimeout);
            AddOn([Name], "serve", $"verify that {Name} can serve the applications", token => Tasks.VerifyServingAsync(Name, token));
        }

        AddDepartureSteps(arrival);
        if (node.Wait)
        {
            AddVerify();
        }
    }

    private void AddPredecessorSteps(Arrival arrival)
    {
        if (arrival.Predecessor is not { } predecessor)
        {
            return;
        }

        if (arrival.InheritsName)
        {
            AddFailover(predecessor);
            AddUninstall(predecessor);
            AddForget(predecessor, NodesWithRules(arrival));
        }
        else
        {
            AddLeave(predecessor);
        }
    }

    private void AddDepartureSteps(Arrival arrival)
    {
        if (arrival.Departures.Count == 0)
        {
            return;
        }

        var remaining = OtherNodes(arrival).ExceptBy(arrival.Departures.Select(departure => departure.Name), host => host.Name).ToList();
        if (arrival.IsNode)
        {
            remaining.Add(arrival.Host);
        }

        foreach (var departure in arrival.Departures)
        {
            AddFailover(departure);
            AddLeave(departure);
            AddStop(departure);
            AddForget(departure, remaining);
        }

        AddRemoval(arrival.Departures);
    }

    private async Task JoinAsync(Arrival arrival, CancellationToken cancellationToken) => await Tasks.RunAsync(
        async cluster =>
        {
            var members = await Store.ReadMembershipAsync(cancellationToken);
            var hasJoined = members.Nodes.Any(other => other.Name == Name && other.Host == arrival.Roles.Address);
            return hasJoined ? null : await cluster.PrepareAsync(MembershipOf(arrival)!, cancellationToken);
        },
        cancellationToken);

    private void SaveHost(Arrival arrival)
    {
        // A new host does not get the keys that are on its predecessor's disk.
        if (!Fleet.IsOurs(arrival.Host))
        {
            Folder.Authorities.Forget(arrival.Predecessor?.Name ?? Name);
        }

        Folder.Document = arrival.Document;
        Folder.Remember([arrival.Host.Survey.Target]);
    }

    private async Task StartAsync(Arrival arrival, CancellationToken cancellationToken)
    {
        var (model, files) = await ReadModelAsync(arrival, cancellationToken);
        var order = Fleet.Order(HostTask.Configure, Name);
        order = order with
        {
            Model = model.Name,
            IsAdmitted = true,
            Directories = arrival.IsNode ? DirectoriesLike(arrival.Model) : [],

            // Without a template to inherit, there is no user list to copy either, so the proxy must generate it from the primary.
            FollowsLogins = order.FollowsLogins || !HasTemplate(arrival, files),
            Inherited = [.. files.Where(file => MayInherit(arrival.Roles, file))],
        };
        await arrival.Host.RunAsync([order], cancellationToken);
    }

    /// <summary>
    /// Reads the files that the new host inherits. It prefers a node that still has its pooler's template, and tries the primary first.
    /// </summary>
    private async Task<(ManagedHost Model, IReadOnlyList<FileCopy> Files)> ReadModelAsync(
        Arrival arrival, CancellationToken cancellationToken)
    {
        foreach (var other in OtherNodes(arrival).Reverse().Where(other => Fleet.RolesOf(other.Name).Pooler is not null))
        {
            var files = await other.ReadFilesAsync(cancellationToken);
            if (arrival.Roles.Pooler is null || HasTemplate(arrival, files))
            {
                return (other, files);
            }
        }

        return (arrival.Model, await arrival.Model.ReadFilesAsync(cancellationToken));
    }

    /// <summary>The operator's choice, or else the directory that the configuration has for this node, or else the model's.</summary>
    private string DataDirectoryLike(ManagedHost model)
    {
        if (node.DataDirectory.Length > 0)
        {
            return node.DataDirectory;
        }

        return Fleet.RolesOf(Name).Node?.DataDirectory ?? ServerOf(model).DataDirectory;
    }

    private string[] DirectoriesLike(ManagedHost model)
    {
        var declared = Fleet.RolesOf(Name).Node ?? Fleet.RolesOf(model.Name).Node!;
        string[] wal = declared.WalDirectory.Length > 0 ? [declared.WalDirectory] : [];
        return [DataDirectoryLike(model), .. wal, .. model.Survey.Tablespaces];
    }

    private IEnumerable<ManagedHost> OtherNodes(Arrival arrival) => Fleet.Nodes.Where(other => other != arrival.Host);

    /// <summary>
    /// The nodes whose pg_hba.conf must be edited. The arriving host is among them if it only changes its address, because it then keeps
    /// its file. A new host gets the file with its base backup.
    /// </summary>
    private IReadOnlyList<ManagedHost> NodesWithRules(Arrival arrival) =>
        arrival.IsNode && Fleet.IsOurs(arrival.Host) ? [.. OtherNodes(arrival), arrival.Host] : [.. OtherNodes(arrival)];

    /// <summary>
    /// Whether a file of the model may be sent to the new host. A node gets every file. A witness gets no secret, and a separate pooler
    /// only the secrets in PgBouncer's folder.
    /// </summary>
    private static bool MayInherit(HostRoles host, FileCopy file)
    {
        if (host.Node is not null || !file.IsSecret)
        {
            return true;
        }

        if (host.Pooler is not { } pooler)
        {
            return false;
        }

        var poolerFolder = pooler.ConfigFile[..(pooler.ConfigFile.LastIndexOf('/') + 1)];
        return file.Path.StartsWith(poolerFolder, StringComparison.Ordinal);
    }

    private static bool HasTemplate(Arrival arrival, IEnumerable<FileCopy> files) =>
        files.Any(file => file.Path == arrival.Roles.Pooler?.TemplateFile);

    private static RunningServer ServerOf(ManagedHost model) => model.Survey.Servers[0];
}
