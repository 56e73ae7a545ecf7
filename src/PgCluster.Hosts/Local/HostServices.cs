namespace PgCluster.Hosts;

/// <summary>Gives the services of this host their first settings and their units, and starts them.</summary>
internal sealed class HostServices(HostPlan plan)
{
    private const string EnvironmentFile = HostTexts.Folder + "/environment";

    /// <summary>True to neither configure nor start an etcd that is not ours.</summary>
    public bool LeavesEtcd { get; init; }

    private HostRoles Host => plan.Host;

    private IReadOnlyList<string> Units => LeavesEtcd ? [.. Host.Units.Except([HostRoles.EtcdUnit])] : Host.Units;

    public async Task PlanAsync(CancellationToken cancellationToken)
    {
        if (Host.Node?.DataDirectory.Length == 0)
        {
            plan.Checks.Add(new("DataDirectory", CheckStatus.Failed, $"node {Host.Name} has no data_directory",
                "set data_directory in its [[nodes]] entry", Reason.InvalidConfiguration));
            return;
        }

        var earlierChanges = plan.Changes.Count;
        if (!LeavesEtcd)
        {
            new EtcdService(plan).PlanFirstSettings();
        }

        if (plan.Declared.Pooler is { } pooler)
        {
            await new PoolerFiles(plan, pooler).PlanFirstAsync(cancellationToken);
        }

        var states = await Task.WhenAll(Units.Select(unit => plan.Systemd.ShowAsync(unit, cancellationToken)));

        // The last unit is always one of PgCluster's own daemons.
        PlanUnitFiles(hasRunDaemon: states[^1].IsEnabled || states[^1].IsActive);
        if (Host.Node is { } node)
        {
            await HostPlatform.Current.PlanServerProtectionAsync(plan, node, cancellationToken);
        }

        var isChanged = plan.Changes.Count > earlierChanges || plan.ChangesAddress;
        var areRunning = states.All(state => state.IsEnabled && state.IsActive);
        if (!plan.Order.KeepsStopped && (isChanged || !areRunning))
        {
            plan.Add("services", $"enable and start {string.Join(", ", Units)}", StartAsync);
        }
    }

    private void PlanUnitFiles(bool hasRunDaemon)
    {
        var files = plan.UnitFiles.ToList();
        if (LeavesEtcd)
        {
            files.Remove(DeclaredHost.EtcdDropIn);
        }

        // The environment file sets the log format. A host that has already run a daemon does not get it, and so keeps its format.
        if (!hasRunDaemon && !File.Exists(EnvironmentFile))
        {
            files.Add(new(EnvironmentFile, HostTexts.AgentEnvironment, FileOwner.Root));
        }

        plan.Write("units", files.Select(plan.Resolve));
    }

    private async Task StartAsync(CancellationToken cancellationToken)
    {
        // The daemons' user must own PgBouncer's folder, because the proxy replaces the configuration with a new file in that folder.
        if (Host.OwnPooler is { } pooler)
        {
            var folder = Path.GetDirectoryName(pooler.ConfigFile)!;
            using var identity = FileSystemIdentity.At(folder, plan.Account);
            plan.Account.Own(folder);
        }

        // Both commands also reload systemd's configuration.
        await plan.Systemd.ChangeAsync(["unmask", .. Units], cancellationToken);
        await plan.Systemd.ChangeAsync(["enable", "--now", .. Units], cancellationToken);
    }
}
