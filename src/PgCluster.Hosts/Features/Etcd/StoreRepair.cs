namespace PgCluster.Hosts;

/// <summary>
/// The operation of Repair-PgCluster. It gives etcd its declared members again, without the lost hosts. If etcd has no quorum, the survivor
/// with the most data (the <i>seed</i>) starts as the only member, and the others join it. In a cluster with two sites and no witness, the
/// operation also moves the members to the active site. An external etcd is only checked, and gets the cluster's record if it has lost it.
/// </summary>
/// <param name="request">Its excluded hosts are the lost ones.</param>
internal sealed class StoreRepair(HostRequest request, TimeProvider time) : HostOperation(request, time)
{
    // The members that etcd will have: the client URL by host name. Store.Members has those that cluster.toml lists now.
    private IReadOnlyDictionary<string, Uri> _members = new Dictionary<string, Uri>();
    private IReadOnlyList<string> _unhealthy = [];

    // The member from whose data etcd is rebuilt; null while etcd has a quorum.
    private string? _seed;

    // What the operator should do after a run with lost hosts; null until the run has found out.
    private PreflightCheck? _nextStep;

    // One warning for each exported credential whose cluster.toml will name the former members.
    private IReadOnlyList<PreflightCheck> _outdatedCredentials = [];

    /// <summary>The site that has the primary when this operation runs; null for that of the present leader.</summary>
    public string? ActiveSite { get; init; }

    /// <summary>
    /// If hosts are lost, the advice for the next step replaces the usual warnings, whose remedies would have the operator start those
    /// hosts.
    /// </summary>
    public override IReadOnlyList<PreflightCheck> Warnings =>
        [.. _nextStep is null ? base.Warnings : [_nextStep], .. _outdatedCredentials];

    /// <summary>True after planning if the members change.</summary>
    public bool MovesMembers => _members.Count > 0 && !_members.Keys.ToHashSet().SetEquals(Store.Members.Keys);

    /// <summary>True after planning if a host differs from the cluster directory, as after an interrupted run.</summary>
    public bool UpdatesHosts => Checks.Exists(check => check.Name == "HostCurrent");

    public override async Task<OperationPlan> PlanAsync(CancellationToken cancellationToken)
    {
        if (await SurveyAsync(cancellationToken) && await ChooseAsync(cancellationToken) && CheckNewMembers(_members))
        {
            await ValidateAsync(cancellationToken);
        }

        return CreatePlan(OperationKinds.RepairStore, null, AddSteps);
    }

    private void AddSteps()
    {
        var hasLostHosts = Fleet.Excluded.Count > 0;
        if (Store.IsExternal)
        {
            AddRollout(Fleet.Names);
        }
        else if (_seed is { } seed)
        {
            AddOn([seed], "rebuild", "restart etcd as its only member; a copy of its data stays", token => RebuildAsync(seed, token));
            AddStage(_members);
        }
        else
        {
            // Hosts that differ from the directory may not have learned the present members, so those are rolled out once more first.
            var repeatsCurrent = MovesMembers && UpdatesHosts && !hasLostHosts;
            foreach (var members in EtcdPlacement.Stages(Store.Members, _members, repeatsCurrent))
            {
                AddStage(members);
            }
        }

        if (hasLostHosts)
        {
            AddVerify();
            Add("primary", "find out whether the cluster has a primary", AdviseAsync);
        }
        else
        {
            Add("initialize", "record the running cluster if etcd does not know it", token => Tasks.InitializeAsync(isNew: false, token));
            AddVerify();
        }
    }

    /// <summary>Gives etcd these members, and then tells the hosts.</summary>
    private void AddStage(IReadOnlyDictionary<string, Uri> members)
    {
        Add("etcd", $"run etcd on {string.Join(", ", members.Keys)}", token => Store.ChangeMembersAsync(members, _unhealthy, token));
        AddUsers(enforces: Fleet.Hosts.Exists(host => host.Survey.RestrictsEtcdPeers));
        AddRollout(Fleet.Names);
    }

    private async Task AdviseAsync(CancellationToken cancellationToken)
    {
        var primary = (await Tasks.UseAsync(cluster => cluster.GetNodesAsync(cancellationToken)))
            .FirstOrDefault(node => node is { Role: NodeRole.Primary, State: NodeState.Running });
        var replace = $"replace {string.Join(" and ", Fleet.Excluded)} with Add-PgClusterNode -Install -Replace";
        _nextStep = primary is null
            ? new("OnePrimary", CheckStatus.Failed, "etcd works again, but the cluster has no primary yet",
                $"if that lasts, review Invoke-PgFailover -Force -AllowDataLoss -WhatIf, and run it; then {replace}")
            : new("HostLost", CheckStatus.Warning, $"etcd works again, and {primary.Name} is the primary", replace);
    }

    /// <summary>Suggests -LostNode for an unreachable or foreign host. A foreign etcd keeps its own remedy.</summary>
    private static PreflightCheck WithRemedy(PreflightCheck check) =>
        check is { Reason: Reason.HostUnreachable or Reason.ForeignServer, Name: not EtcdOwnership.CheckName }
            ? check with { Remedy = "start that host; if it is lost or empty, make sure that it stays so, and name it in -LostNode" }
            : check;

    private async Task<PreflightCheck?> CheckLostAsync(HostRoles host, CancellationToken cancellationToken) =>
        await new HostProbe(Time).RespondsAsync(host, cancellationToken)
            ? new("HostLost", CheckStatus.Failed, $"{host.Name} is not lost: its etcd, PostgreSQL or agent accepts connections",
                "power it off, or omit it from -LostNode", Reason.SplitBrain)
            : new("HostLost", CheckStatus.Warning, $"if {host.Name} still runs or starts again, the cluster can get two primaries",
                $"keep it powered off, and run Add-PgClusterNode -Install -Replace {host.Name} afterwards");

    /// <summary>Returns true if every host responds, except the excluded ones, which must be lost.</summary>
    private async Task<bool> SurveyAsync(CancellationToken cancellationToken)
    {
        if (!CheckDirectory() || !Pass((await Fleet.AddAllAsync([], cancellationToken)).Select(WithRemedy)))
        {
            return false;
        }

        return Pass(await Task.WhenAll(Fleet.Excluded.Select(name => CheckLostAsync(Fleet.RolesOf(name), cancellationToken))));
    }

    /// <summary>Chooses the members and, if etcd has no quorum, the seed. Returns false if a check has failed.</summary>
    private async Task<bool> ChooseAsync(CancellationToken cancellationToken)
    {
        if (Store.IsExternal)
        {
            var refusal = await Store.External.FindRefusalAsync(Folder.Config.Etcd.Namespace, cancellationToken);
            return Pass(refusal) && await ObserveAsync([], cancellationToken);
        }

        _members = EtcdPlacement.After(Folder.Config, departing: Fleet.Excluded, unavailable: []);
        _unhealthy = await Store.UnhealthyAsync(cancellationToken);
        if (_members.Count == 0)
        {
            return Pass(FolderChecks.Failed("etcd does not run on this cluster's hosts", "repair it with etcdctl"));
        }

        if (Fleet.Hosts.Exists(Fleet.HasExpiredCertificate))
        {
            return Pass(new PreflightCheck(
                "CertificateExpiry", CheckStatus.Failed, "certificates of the hosts have expired", "run Update-PgCluster first"));
        }

        // A member is healthy only as part of a quorum, so one healthy member proves it.
        var hasQuorum = _unhealthy.Count < Store.Members.Count;
        if (hasQuorum)
        {
            // With a quorum, the members follow the active site, unless lost hosts are being replaced.
            var active = ActiveSite ?? Folder.Config.SiteOf((await Store.ReadStateAsync(cancellationToken)).LastLeader?.Node);
            if (Fleet.Excluded.Count == 0)
            {
                _members = EtcdPlacement.WithActiveSite(Folder.Config, active);
            }

            _outdatedCredentials = MovesMembers && Folder.Config.HasSites ? [.. FolderChecks.ExportedEndpoints(Folder)] : [];
            return await ObserveAsync([], cancellationToken) && Pass(EtcdPlacement.Check(_members));
        }

        // The seed is the member with data that has the longest log. One that does not respond has no RaftIndex, and sorts last. If no
        // member has data, the first wanted member starts empty.
        string[] intact = [.. Store.Members.Keys.Intersect(Fleet.Names).Except(Fleet.WithoutEtcdData)];
        using var etcd = Store.Open();
        var states = await Task.WhenAll(intact.Select(name => etcd.StatusAsync(Store.Members[name], cancellationToken)));
        _seed = intact.Zip(states, (name, status) => (Name: name, status?.RaftIndex))
            .OrderByDescending(member => member.RaftIndex)
            .Select(member => member.Name)
            .FirstOrDefault(_members.Keys.First());
        return Pass([.. EtcdPlacement.Check(_members), CheckRebuild(intact), CheckLostSite(intact)]);
    }

    /// <summary>Warns if etcd would start empty, although the remote site has a copy of its keys that a forced move would use.</summary>
    private PreflightCheck? CheckLostSite(string[] intact) => intact.Length == 0 && Folder.Config.ReserveNodes is [var reserve, ..]
        ? new("SiteLoss", CheckStatus.Warning, $"the site {reserve.Site} has a copy of etcd's keys, which this command does not use",
            $"if the other site is lost, run Invoke-PgFailover -Site {reserve.Site} -Force -AllowDataLoss instead")
        : null;

    /// <summary>
    /// Refuses the rebuild if a majority of the members still has its data, because starting those restores the quorum without a loss.
    /// Otherwise warns of what the rebuild loses.
    /// </summary>
    private PreflightCheck CheckRebuild(string[] intact) => intact.Length > Store.Members.Count / 2
        ? new("StoreQuorum", CheckStatus.Failed,
            $"etcd needs no rebuild, because {string.Join(", ", intact)} have its data and form a quorum",
            "start etcd there and check the network; "
                + $"if a member's data is damaged, move {EtcdSettings.DataDirectory(Folder.Config.Name)} away")
        : new("StoreQuorum", CheckStatus.Warning,
            intact.Length > 0 ? $"etcd continues from the data of {_seed}, which may lack its last changes" : "etcd starts without data",
            "check the nodes, settings and suspensions afterwards");

    private async Task RebuildAsync(string seed, CancellationToken cancellationToken)
    {
        // A seed that is not a present member may have been one earlier, and still have the keys and the identity of that etcd. It must
        // start empty. The directory is saved with it as a member only afterwards, so that a repeated run does not use the old data.
        var isNew = !Store.Members.ContainsKey(seed);
        if (isNew)
        {
            Folder.Document = Folder.Document.WithEtcd(_members);
        }

        Folder.RenewCertificates();
        await Store.StartAsync(Fleet.Order(HostTask.RebuildEtcd, seed) with { IsNewCluster = isNew }, cancellationToken);
        if (isNew)
        {
            Folder.Save();
        }
    }
}
