namespace PgCluster.Hosts;

/// <summary>
/// The operation of New-PgCluster -Adopt on hosts that run Patroni. No server is restarted, and etcd, PgBouncer and the load balancers stay
/// as they are.
/// </summary>
/// <remarks>
/// Invariant: at most one manager acts. The agents only observe until the step "initialize", and that step runs only when Patroni has
/// stopped on every host and cannot start again. Between "suspend" and "initialize", neither would replace a lost primary.
/// </remarks>
/// <param name="surveys">The hosts with their Patroni; empty if the cluster directory of an earlier run is continued.</param>
internal sealed class PatroniHostAdoption(
    HostRequest hosts, ClusterSetupRequest request, IReadOnlyList<HostSurvey> surveys, TimeProvider time) : SetupOperation(hosts, time)
{
    private IReadOnlyList<string> _carried = [];

    private AdoptionRecord Record => new(Folder);

    private bool IsContinued => surveys.Count == 0;

    protected override string HowToContinue => Record.IsFinished
        ? "the cluster is adopted, so correct that and run Test-PgCluster"
        : "run the same command again to continue, or with -Undo to return to Patroni; until then, there may be no automatic failover";

    public override async Task<OperationPlan> PlanAsync(CancellationToken cancellationToken)
    {
        var isDeclared = IsContinued ? CheckDirectoryOfEarlierRun() : await DeclareAsync(cancellationToken);
        if (isDeclared && !Record.IsFinished)
        {
            await CheckHostsAsync(cancellationToken);
        }

        return CreatePlan(new OperationPlan { Kind = OperationKinds.AdoptHosts, Cluster = request.Name, Checks = Checks }, AddSteps);
    }

    private bool CheckDirectoryOfEarlierRun() => Pass(Folder.Config.Name == request.Name ? null : new PreflightCheck(
        "SameCluster", CheckStatus.Failed, $"{Folder.ConfigFile} belongs to the cluster {Folder.Config.Name}",
        "repeat the arguments of the first run, or choose another folder with -Path", Reason.InvalidArgument));

    /// <summary>Drafts the cluster directory from Patroni's configuration. False if a check has failed.</summary>
    private async Task<bool> DeclareAsync(CancellationToken cancellationToken)
    {
        PatroniSurvey[] members = [.. surveys.Select(survey => new PatroniSurvey(survey))];
        if (!Pass(members.SelectMany(PatroniChecks.OfHost)) || !Pass(PatroniChecks.OfCluster(members)))
        {
            return false;
        }

        if (!Pass(RunningServerChecks.OneCluster(surveys)))
        {
            return false;
        }

        var patroni = new PatroniTranslation(request.Name, request.DatabaseOf(surveys[0].Databases), members);
        foreach (var (name, content) in patroni.Primary.EtcdLogin.Files)
        {
            Folder.Draft(Folder.In(name), content);
        }

        Folder.Document = request.File?.Complete(Folder, patroni.Tables) ?? patroni.Tables.ToDocument(Folder);
        request.File?.DraftFiles(Folder, Folder.Config);
        Folder.Remember(members.Select(member => member.Host.Target with { Name = member.Name }));
        Folder.Draft(Folder.PasswordFile, ClusterFolder.NewPasswords([ClusterBlueprint.AgentRole]));
        Folder.Readers = [];
        var units = members.Select(member => (member.Name, member.Unit!));
        Record.DraftPatroni(units, patroni.Facts.Settings.LogicalSlots, patroni.Facts.Cluster.IsPaused);
        _carried = [.. patroni.Carried];

        Pass(PatroniChecks.OfConfig(patroni, Folder.Config, request.File?.Sets("nodes", "status") == true));
        Pass(PreparedChecks.OfAdoption(patroni.Tables.ToDocument(Folder).Config, Folder.Config));
        Pass(RunningServerChecks.Adoptable(patroni.Primary.Host, Folder.Config.Postgres.Database, isContinued: false));
        Pass(patroni.Omitted);
        return Pass(FolderChecks.Layout(Folder)) && await CheckStoreAsync(patroni.Primary.KeyPrefix, cancellationToken);
    }

    /// <summary>If Patroni's login may write only its own keys, those of the cluster are put among them.</summary>
    private async Task<bool> CheckStoreAsync(string prefixOfPatroni, CancellationToken cancellationToken)
    {
        var inside = prefixOfPatroni + "/pgcluster";
        var refusal = await Store.External.FindRefusalAsync(Folder.Config.Etcd.Namespace, cancellationToken);
        var mayMove = refusal?.Reason == Reason.AccessDenied && !Folder.Document.Has("etcd", "namespace");
        if (mayMove && await Store.External.FindRefusalAsync(inside, cancellationToken) is null)
        {
            Folder.Document = Folder.Document.Set("etcd", "namespace", TomlText.Quote(inside));
            Pass(new PreflightCheck(
                ExternalStore.CheckName, CheckStatus.Warning, $"the login to etcd has only Patroni's prefix, so the cluster uses {inside}",
                "never run patronictl remove for this cluster, which would delete those keys too"));
        }

        return Pass(await Store.External.CheckNewAsync(isContinued: false, cancellationToken));
    }

    private async Task CheckHostsAsync(CancellationToken cancellationToken)
    {
        var script = Fleet.SurveyOf(Folder.Config.VirtualAddress, []) + HostScripts.SurveyStore(Folder.Config);
        var found = await Task.WhenAll(Folder.Hosts.Select(host => Fleet.SurveyAsync(Folder.TargetOf(host), script, cancellationToken)));
        Fleet.Hosts.AddRange(found.OrderBy(host => host.Survey.Servers.Any(server => server.IsPrimary)));

        // Once the agents manage the servers, they restart and replace them, and the remaining steps wait for that.
        var isAdopted = IsContinued && await Store.HasKeyAsync(StoreKeys.Cluster, cancellationToken);
        if (isAdopted)
        {
            SkipUnreachableHosts();
        }

        if (!Pass(Fleet.Hosts.Select(host => host.Obstacle)) || !(isAdopted || CheckServers()))
        {
            return;
        }

        Pass(Fleet.Hosts.SelectMany(CheckHost));
        if (Pass(AddressChecks.Run(Folder.Config, [.. Fleet.Nodes.Select(node => node.Survey)])))
        {
            var previews = await Fleet.PreviewAsync(name => [Fleet.Order(HostTask.Install, name)], cancellationToken);
            Pass(previews.Values.SelectMany(results => results[0].Checks));
        }
    }

    /// <summary>Only a finished adoption has the commands that replace a lost host.</summary>
    private void SkipUnreachableHosts()
    {
        var lost = Fleet.Hosts.FindAll(host => host.Survey.Unreachable is not null);
        if (lost.Count < Fleet.Hosts.Count)
        {
            Fleet.Hosts.RemoveAll(lost.Contains);
            Pass(lost.Select(host => host.Obstacle! with { Status = CheckStatus.Warning, Remedy = "update or replace it afterwards" }));
        }
    }

    private bool CheckServers()
    {
        var check = RunningServerChecks.OneCluster([.. Fleet.Nodes.Select(node => node.Survey)]).First();
        if (check.Status == CheckStatus.Failed)
        {
            return Pass(IsContinued ? check with { Remedy = "add -Undo, let Patroni start the servers, and then begin again" } : check);
        }

        Fleet.PostgresVersion = Fleet.Nodes[0].Survey.Servers[0].Version;
        return true;
    }

    private IEnumerable<PreflightCheck?> CheckHost(ManagedHost host)
    {
        // The server runs already, and the agent waits for the port of Patroni.
        var roles = Fleet.RolesOf(host.Name);
        var needs = Fleet.NeedsOf(roles, postgresVersion: null) with { Postgres = false, NewServerPort = null };
        needs = needs with { Ports = [.. needs.Ports.Where(port => port != roles.Node?.Status?.Port)] };
        return [.. HostChecks.Run(host.Survey, needs), ExternalStore.FindUnreachable(host.Survey, Folder.Config.Etcd)];
    }

    private void AddSteps()
    {
        if (!Record.IsFinished)
        {
            AddPreparation();
            AddChangeOfManager();
            AddCompletion();
        }

        AddVerify();
    }

    private void AddPreparation()
    {
        var carried = _carried.Count == 0 ? "" : $", with {string.Join("; ", _carried)}";
        AddSave($"write the configuration, certificates and password to {Folder.Path}{carried}");
        AddEach("install", "install PgCluster", Fleet.Hosts, name => Fleet.Order(HostTask.Install, name));
        AddEach("access", $"create the superuser {ClusterBlueprint.AgentRole} and add pg_hba.conf entries for the agents", Fleet.Nodes,
            name => Fleet.Order(HostTask.Adopt, name) with
            {
                Passwords = new() { [ClusterBlueprint.AgentRole] = Folder.PasswordOf(ClusterBlueprint.AgentRole) },
            });
        AddEach("services", "start the agents, which only observe", Fleet.Hosts,
            name => Fleet.Order(HostTask.Configure, name) with { IsNewCluster = true });
        Add("check", "verify that the agents can adopt the servers", Tasks.CheckAdoptionAsync);
    }

    private void AddChangeOfManager()
    {
        AddOn(Fleet.Names, "suspend", "pause Patroni; there is no automatic failover until the agents have adopted the servers",
            token => Task.WhenAll(Fleet.Hosts.Select(host => host.RunScriptAsync(PatroniScripts.Pause, token))));
        foreach (var host in Fleet.Hosts)
        {
            var port = Fleet.RolesOf(host.Name).Node!.Status is { } status ? $"; the agent answers load balancers at {status}" : "";
            AddOn([host.Name], "stop", $"stop {Record.UnitOf(host.Name)} for good; PostgreSQL keeps running{port}",
                token => host.RunScriptAsync(PatroniScripts.Stop(Record.UnitOf(host.Name)), token));
        }

        Step("initialize", "adopt the running servers, and replace Patroni's slots; -Undo is possible until this step", null, StepTimeout,
            InitializeAsync, pointOfNoReturn: true);
    }

    private void AddCompletion()
    {
        Add("settings", "carry over the PostgreSQL settings, pg_hba.conf and pg_ident.conf", Tasks.ImportRunningAsync);
        AddSave("remove Patroni from the configuration", () =>
        {
            Folder.Document = Folder.Document.WithoutTable("patroni");
            Folder.DraftProbePassword();
        });
        AddRollout(Fleet.Names);
        Add("finish", "record that the adoption is complete", token => Task.Run(Record.Finish, token));
    }

    private async Task<string> InitializeAsync(CancellationToken cancellationToken)
    {
        if (Record.CopiedSlots.Count > 0)
        {
            // The other options are in the configuration already, so these are the defaults.
            var inherited = new InheritedOptions(SynchronousMode.Manual, 1, SynchronousMethod.Any, []) { CopiedSlots = Record.CopiedSlots };
            await Store.PutAsync(StoreKeys.Inherited, inherited.ToJson(), cancellationToken);
        }

        await Tasks.InitializeAsync(isNew: false, cancellationToken);
        var nodes = await Tasks.WaitAsync(nodes: null, timeout: null, cancellationToken);
        return $"{nodes.First(node => node.Role == NodeRole.Primary).Name} is the primary";
    }
}
