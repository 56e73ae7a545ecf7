namespace PgCluster.Hosts;

/// <summary>The operation of New-PgCluster -Adopt -Undo. It returns a cluster to Patroni, if the agents have not adopted it yet.</summary>
internal sealed class PatroniReturn(HostRequest request, TimeProvider time) : HostOperation(request, time)
{
    private AdoptionRecord Record => new(Folder);

    public override async Task<OperationPlan> PlanAsync(CancellationToken cancellationToken)
    {
        if (Record.Source != AdoptionRecord.Patroni)
        {
            throw new PgClusterException(
                Reason.InvalidArgument, $"{Folder.Path} has no adoption from Patroni to undo; name its cluster directory with -Path");
        }

        if (Pass(await FindAdoptedAsync(cancellationToken)))
        {
            // A host may not have its certificate yet, so only the obstacles of ssh and of the package count.
            await Fleet.AddAllAsync([], cancellationToken);
            Pass(Fleet.Hosts.Select(host => host.Obstacle ?? FindOtherCluster(host)));
        }

        return CreatePlan(OperationKinds.Uninstall, null, AddSteps);
    }

    // The report is not recorded, because etcd no longer has the cluster.
    protected override Task RecordAsync(OperationReport report) => Task.CompletedTask;

    private async Task<PreflightCheck?> FindAdoptedAsync(CancellationToken cancellationToken)
    {
        if (!Record.IsFinished && !await Store.HasKeyAsync(StoreKeys.Cluster, cancellationToken))
        {
            return null;
        }

        return new("NotInitialized", CheckStatus.Failed, "the agents have adopted the servers, so the adoption cannot be undone",
            "finish it with the same command without -Undo; Get-Help about_PgGuide_patroni shows how to return to Patroni afterwards");
    }

    private PreflightCheck? FindOtherCluster(ManagedHost host)
    {
        var trusted = host.Survey.Pem("tls/ca.pem");
        var isOurs = Folder.Authorities.Exist && PemText.Contains(trusted, Folder.Authorities.Certificate(ClusterAuthorities.Cluster));
        if (isOurs || trusted.Length == 0)
        {
            return null;
        }

        return new("SameCluster", CheckStatus.Failed, $"{host.Name} has since been set up from another cluster directory",
            $"delete {Folder.Path}, which has nothing to undo", Reason.ForeignServer);
    }

    private void AddSteps()
    {
        Add("recheck", "verify that the agents have not adopted the servers", async token =>
        {
            if (await FindAdoptedAsync(token) is { } adopted)
            {
                throw new PgClusterException(Reason.PlanStale, adopted.InOneLine());
            }
        });
        foreach (var host in Fleet.Hosts)
        {
            AddOn([host.Name], "start", $"stop the agent, and start {Record.UnitOf(host.Name)}; PostgreSQL keeps running",
                token => host.RunScriptAsync(PatroniScripts.Restart(Record.UnitOf(host.Name)), token));
        }

        if (!Record.WasPaused)
        {
            AddOn(Fleet.Names, "unpause", "resume Patroni", ResumeAsync);
        }

        AddOn(Fleet.Names, "uninstall", $"remove PgCluster, the role {ClusterBlueprint.AgentRole} and its pg_hba.conf entries",
            token => Task.WhenAll(Fleet.Hosts.Select(host => host.UninstallAsync(Withdrawal(host.Name), token))));
        Add("keys", $"delete the keys below {Folder.Config.Etcd.Namespace}/ in etcd", Store.External.DeleteKeysAsync);
        Add("folder", $"delete {Folder.ConfigFile}", token => Task.Run(() => File.Delete(Folder.ConfigFile), token));
    }

    private HostOrder Withdrawal(string name) => Fleet.Order(HostTask.Uninstall, name) with { KeepsServer = true };

    // The primary is first, so that no standby is active while the primary's Patroni is still starting.
    private async Task ResumeAsync(CancellationToken cancellationToken)
    {
        foreach (var host in Fleet.Hosts.AsEnumerable().Reverse())
        {
            await host.RunScriptAsync(PatroniScripts.Resume, cancellationToken);
        }
    }
}
