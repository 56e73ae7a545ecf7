namespace PgCluster.Hosts;

/// <summary>
/// The checks and steps that <see cref="HostInstallation"/> and <see cref="HostRemoval"/> share. Most of them take a host out of the
/// cluster. Each Add method appends steps to the plan, and appends none where the host does not need them.
/// </summary>
internal abstract class HostListOperation(HostRequest request, TimeProvider time) : HostOperation(request, time)
{
    /// <summary>
    /// The members of the running cluster at the time of the plan, including those that are down. They can differ from the nodes in
    /// cluster.toml.
    /// </summary>
    protected IReadOnlyList<ClusterNode> Running { get; private set; } = [];

    protected async Task<bool> ReadClusterAsync(CancellationToken cancellationToken)
    {
        try
        {
            await Store.ReadMembershipAsync(cancellationToken);
            Running = await Tasks.UseAsync(cluster => cluster.GetNodesAsync(cancellationToken));
            return true;
        }
        catch (PgClusterException e) when (e.Reason is Reason.NoQuorum or Reason.StoreUnavailable)
        {
            return Pass(new PreflightCheck("StoreQuorum", CheckStatus.Failed, e.Message,
                "start the members of etcd; if most of them are lost, run Repair-PgCluster first", e.Reason));
        }
    }

    /// <summary>Surveys a host that is to leave, and records its obstacles.</summary>
    /// <exception cref="PgClusterException"><see cref="Reason.NodeNotFound"/>.</exception>
    protected async Task<Departure> FindAsync(string name, CancellationToken cancellationToken)
    {
        var roles = HostRoles.Find(Folder.Config, name);

        // A host that an earlier run has removed from the configuration is still in the file ssh-targets.
        var target = roles is null ? Folder.TargetOf(name) : null;
        target ??= Folder.TargetOf(Fleet.Known(name));
        var host = await Fleet.SurveyAsync(target, cancellationToken);
        var isActive = Running.Any(node => node.Name == host.Name && node.Host == roles?.Address && node.State == NodeState.Running);

        // A host that ssh cannot reach counts as lost, which is no obstacle. That does not apply while the cluster reports its node as
        // running.
        if (isActive)
        {
            Pass(host.Obstacle ?? Fleet.ObstacleOf(host));
        }
        else if (host.Survey.Unreachable is null)
        {
            Pass(host.Obstacle);
        }

        if (roles is { RunsEtcd: true } && Fleet.IsOurs(host))
        {
            Pass(host.EtcdIn(Folder.Config).Check());
        }

        return new(host.Name, roles, Fleet.IsOurs(host) ? host : null);
    }

    /// <summary>The warnings about a host that leaves: it cannot be cleaned, or applications may still name its pooler.</summary>
    protected static IEnumerable<PreflightCheck> Consequences(Departure departure)
    {
        if (departure is { Host: null, Roles: not null })
        {
            yield return new("HostLost", CheckStatus.Warning, $"{departure.Name} is down or empty, so nothing is uninstalled from it",
                "keep that host powered off; if someone else may get its disk, run Update-PgCluster -NewCredentials");
        }

        if (departure.Roles is { Pooler: { } pooler } and ({ MayHoldAddress: false } or { VirtualAddress.IsOnPrimary: true }))
        {
            yield return new("PoolerBeside", CheckStatus.Warning, $"pooler {pooler.Name} at {pooler.Host} is removed",
                "give the applications the result of Get-PgConnectionString afterwards");
        }
    }

    /// <summary>Checks that the members which stay are healthy. etcd accepts no change of its members otherwise.</summary>
    /// <param name="rebuilt">The host that this operation sets up again, whose member may be unhealthy; null for none.</param>
    protected async Task<bool> CheckStoreAsync(
        IReadOnlyDictionary<string, Uri> wanted, string? rebuilt, CancellationToken cancellationToken)
    {
        if (!CheckNewMembers(wanted))
        {
            return false;
        }

        Pass(EtcdPlacement.Check(wanted));
        var unhealthy = await Store.UnhealthyAsync(cancellationToken);
        return Pass(unhealthy.Intersect(wanted.Keys).Where(name => name != rebuilt).Select(name => new PreflightCheck(
            EtcdService.MembersCheck, CheckStatus.Failed, $"the member of etcd on {name} is not healthy",
            $"start it, or run Repair-PgCluster (with -LostNode {name} if the host is lost)", Reason.StoreUnavailable)));
    }

    protected RemoveNodeRequest RemovalOf(Departure departure) => new() { Name = departure.Name, Why = Why, Actor = Actor };

    protected void AddFailover(Departure departure)
    {
        if (departure is { Host: not null, Roles.Node: not null })
        {
            AddOn([departure.Name], "failover", $"move the primary if it is on {departure.Name}",
                token => Tasks.MovePrimaryFromAsync(departure.Name, token));
        }
    }

    protected void AddLeave(Departure departure)
    {
        if (Running.Any(node => node.Name == departure.Name))
        {
            AddOn([departure.Name], "leave", $"remove {departure.Name} from the cluster's members", token => LeaveAsync(departure, token));
        }
    }

    protected void AddStop(Departure departure)
    {
        if (departure.Host is { } host)
        {
            AddEach("stop", "stop the daemons, PostgreSQL and PgBouncer", [host], name => new(HostTask.Stop, name, Config: null));
        }
    }

    /// <summary>Adds the step that removes the departing host's entries from pg_hba.conf on these nodes.</summary>
    protected void AddForget(Departure departure, IReadOnlyList<ManagedHost> nodes)
    {
        // A witness has no entries, and a host that is no longer in the configuration has lost them in an earlier run.
        if (departure.Roles is not { Witness: null } roles)
        {
            return;
        }

        AddEach("access", $"remove the pg_hba.conf entries for {roles.Address}", nodes, name => Fleet.Order(HostTask.Forget, name) with
        {
            Subject = departure.Name,
            // A node removes the rules that equal those for its own address. The departing host compares with another node's.
            Model = name == departure.Name ? nodes[0].Name : name,
        });
    }

    protected void AddMembers(IReadOnlyDictionary<string, Uri> wanted)
    {
        if (wanted.Count > 0)
        {
            Add("etcd", $"run etcd on {string.Join(", ", wanted.Keys)}",
                token => Store.ChangeMembersAsync(wanted, Fleet.WithoutEtcdData, token));
        }
    }

    protected void AddUninstall(Departure departure)
    {
        if (departure.Host is { } host)
        {
            var removed = Store.IsExternal ? "PgCluster and its secrets" : "PgCluster, its secrets and etcd's data";
            AddOn([departure.Name], "uninstall", $"remove {removed}; the data directory stays",
                token => host.UninstallAsync(new(HostTask.Uninstall, departure.Name, Config: null), token));
        }
    }

    /// <summary>Removes hosts from the directory and from the other hosts. A repeated run finds them in the file ssh-targets.</summary>
    protected void AddRemoval(IReadOnlyList<Departure> departures)
    {
        string[] names = [.. departures.Select(departure => departure.Name)];
        AddSave($"remove {string.Join(", ", names)} from {Folder.ConfigFile}", () =>
        {
            Folder.Remember([.. departures.Select(departure => departure.Roles).OfType<HostRoles>().Select(Folder.TargetOf)]);
            Folder.Document = Without(Folder.Document, departures);
            Array.ForEach(names, Folder.Authorities.Forget);
        });
        AddUsers(enforces: false);
        AddRollout(Fleet.Names.Except(names));
        foreach (var departure in departures)
        {
            AddUninstall(departure);
        }
    }

    protected static ConfigDocument Without(ConfigDocument document, IEnumerable<Departure> departures) =>
        departures.Where(departure => departure.Roles is not null)
            .Aggregate(document, (edited, departure) => edited.Without(departure.Name));

    /// <summary>Checks a configuration that a later step writes.</summary>
    protected bool IsValid(ConfigDocument document)
    {
        try
        {
            var hosts = HostRoles.All(document.Config).Select(host => (host.Name, host.Address));
            return Pass(HostChecks.Distinct(hosts, Folder.Readers.Keys.Union(Folder.Config.Tls.Operators)));
        }
        catch (PgClusterException e)
        {
            return Pass(FolderChecks.Failed($"the configuration would be invalid: {e.Message}", "change that option first"));
        }
    }

    private async Task LeaveAsync(Departure departure, CancellationToken cancellationToken) => await Tasks.RunAsync(
        async cluster =>
        {
            var members = await Store.ReadMembershipAsync(cancellationToken);
            var hasLeft = members.Nodes.All(node => node.Name != departure.Name);
            return hasLeft ? null : await cluster.PrepareAsync(RemovalOf(departure), cancellationToken);
        },
        cancellationToken);
}
