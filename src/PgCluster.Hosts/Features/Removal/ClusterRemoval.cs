namespace PgCluster.Hosts;

/// <summary>Stops a cluster, and removes PgCluster from its hosts. The backups and the cluster directory always stay.</summary>
internal sealed class ClusterRemoval(HostRequest request, bool removesData, TimeProvider time) : HostOperation(request, time)
{
    public override async Task<OperationPlan> PlanAsync(CancellationToken cancellationToken)
    {
        if (CheckDirectory())
        {
            // A host without a CA was never set up, or an earlier run has finished with it, so it is skipped. The obstacles that
            // AddAllAsync returns would include such hosts, and are computed again for the others.
            await Fleet.AddAllAsync([], cancellationToken);
            Fleet.Hosts.RemoveAll(host => host.Obstacle is null && host.Survey.Pem("tls/ca.pem").Length == 0);
            if (Pass(Fleet.Hosts.Select(host => Fleet.ObstacleOf(host) ?? FindOtherStore(host))))
            {
                var previews = await Fleet.PreviewAsync(name => [UninstallOf(name)], cancellationToken);
                Pass(previews.Values.SelectMany(results => results[0].Checks));
            }
        }

        return CreatePlan(OperationKinds.Uninstall, null, AddSteps);
    }

    // The report is not recorded, because etcd no longer has the cluster.
    protected override Task RecordAsync(OperationReport report) => Task.CompletedTask;

    /// <summary>An edit of the directory must not direct the removal to keys or to an etcd that are not the cluster's.</summary>
    private PreflightCheck? FindOtherStore(ManagedHost host)
    {
        if (HostRoles.Parse(host.Survey.ConfigText, host.Name)?.Config is not { } present)
        {
            return null;
        }

        var isSame = present.Ownership.Etcd == Folder.Config.Ownership.Etcd && present.Etcd.Namespace == Folder.Config.Etcd.Namespace;
        return isSame ? null : FolderChecks.Failed($"{host.Name} has another etcd.namespace or ownership.etcd", "undo that edit");
    }

    private void AddSteps()
    {
        AddOn([.. Fleet.Nodes.Where(n => n.Survey.Servers.Count > 0).Select(n => n.Name)], "suspend", "disable automatic failover",
            token => ClusterConnection.OrNullAsync(
                Tasks.UseAsync(cluster => cluster.SuspendAsync(TimeSpan.FromDays(1), "Remove-PgCluster", Actor, force: true, token))));

        // The primary is first, so that the standbys and the archive get all of its WAL.
        foreach (var host in Fleet.Hosts.Where(host => host.Survey.UsedPaths.Contains(HostTexts.ConfigFile)).Reverse())
        {
            AddEach("stop", "stop the daemons, PostgreSQL and PgBouncer", [host], name => Fleet.Order(HostTask.Stop, name));
        }

        if (Store.IsExternal && Fleet.Hosts.Count > 0)
        {
            Add("keys", $"delete the keys below {Folder.Config.Etcd.Namespace}/ in the external etcd", Store.External.DeleteKeysAsync);
        }

        var alsoRemoved = Store.IsExternal ? "" : " and etcd's data";
        AddOn(Fleet.Names, "uninstall", $"remove PgCluster{alsoRemoved}, and {(removesData ? "DELETE" : "keep")} the data directories",
            token => Task.WhenAll(Fleet.Hosts.Select(host => host.UninstallAsync(UninstallOf(host.Name), token))));
    }

    private HostOrder UninstallOf(string name) => Fleet.Order(HostTask.Uninstall, name) with
    {
        RemovesData = removesData, KeepsSecrets = !removesData && Fleet.RolesOf(name).Node is not null,
    };
}
