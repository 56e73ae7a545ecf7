using PgCluster.Engine.Operations;

namespace PgCluster.Engine.Features.Backups;

/// <summary>The checks of the backups in Test-PgCluster.</summary>
internal static class BackupCheckup
{
    public const string Configured = "BackupConfigured";

    private const string SlowRemedy = "run Get-PgBackup, which waits longer; fewer kept backups and WAL segments are listed faster";

    public static async Task<IReadOnlyList<PreflightCheck>> RunAsync(
        ClusterScope cluster, ClusterView view, CancellationToken cancellationToken)
    {
        if (!cluster.Config.Backup.IsEnabled && view.Nodes.All(node => node.Backup is null))
        {
            return OfClusterWithoutBackups(view);
        }

        if (view.Nodes.Any(node => node.Backup?.IsReadOnly == true))
        {
            return [await OfReaderAsync(cluster, view, cancellationToken), .. OfNodes(view)];
        }

        try
        {
            var records = await BackupRecords.ReadAsync(cluster.Store, cancellationToken);
            var status = await RefreshAsync(cluster, view, records.Status, cancellationToken);
            var checks = BackupHealth.Check(cluster.Config.Backup, records with { Status = status }, cluster.Time.GetUtcNow());

            // RefreshAsync returns the same object if the primary has not surveyed the repository just now.
            var isFromEtcd = ReferenceEquals(status, records.Status);
            return
            [
                .. isFromEtcd ? checks.Select(check => AsOf(check, status, view)) : checks,
                .. OfArchiver(view, status), .. OfNodes(view),
                .. new[] { view.Primary?.Backup?.ManifestError }.OfType<string>().Select(error => new PreflightCheck(
                    "BackupRepository", CheckStatus.Warning, $"the current settings and access rules are not in the repository: {error}",
                    "correct that; the leader retries every 30 s")),
                BackupHealth.Expiry(
                    records.Hold, [.. view.Nodes.Select(node => new RepositoryUser(node.Name, node.Backup, node.Node.Job))],
                    view.Primary?.Backup?.ExpiryError, cluster.Time.GetUtcNow(), view.Primary?.Backup?.ExpiryRemedy),
            ];
        }
        catch (PgClusterException e)
        {
            return [new("BackupRepository", CheckStatus.Failed, $"the backups could not be checked: {e.Message}", "restore etcd first",
                e.Reason)];
        }
    }

    public static IEnumerable<QuietCheck> FindQuietChecks(ClusterView view)
    {
        yield return new("SideServer");
        var repositories = view.Nodes.Select(node => node.Backup).Where(backup => backup is not null).ToList();
        if (repositories.Count > 0)
        {
            yield return new("BackupNode") { DependsOn = "BackupRepository", MissingFrom = CheckStatus.Failed };
        }

        var takesBackups = repositories.Count > 0 && repositories.TrueForAll(backup => backup!.IsReadOnly != true);
        if (takesBackups)
        {
            yield return new("BackupWal") { DependsOn = "BackupRepository", MissingFrom = CheckStatus.Failed };
        }

        if (takesBackups || view.Primary?.Postgres?.Archive is not null)
        {
            yield return new(Configured);
        }
    }

    /// <summary>Warns that no backups are configured, unless that is probably intended.</summary>
    private static IReadOnlyList<PreflightCheck> OfClusterWithoutBackups(ClusterView view)
    {
        // Under an external manager, the agents cannot take backups. A primary that archives WAL presumably has another backup tool.
        if (!view.Manager.Has(ManagerCapability.ServerControl) || view.Primary is not { Postgres.Archive: null } primary)
        {
            return [];
        }

        // A cluster on one machine is a playground.
        if (HostPort.IsLoopback(primary.Node.Host))
        {
            return [];
        }

        return [new(Configured, CheckStatus.Warning, "the cluster takes no backups and archives no WAL",
            "set up backups (Get-Help about_PgGuide_backups), or skip this check if another tool takes them")];
    }

    /// <summary>The check for a cluster that only reads the repository, for example with backup.read_only.</summary>
    private static async Task<PreflightCheck> OfReaderAsync(ClusterScope cluster, ClusterView view, CancellationToken cancellationToken)
    {
        if (view.Nodes.FirstOrDefault(node => node.Backup is { IsReadOnly: null }) is { } writer)
        {
            return new("BackupRepository", CheckStatus.Failed, $"backup.read_only is set on some nodes, but not on {writer.Name}",
                "give every node the same [backup] section");
        }

        try
        {
            var survey = await RepositoryCheck.SurveyAsync(
                cluster.Peers.Backups(ClusterBackups.NodeOf(view).Name), cluster.Time, cancellationToken);
            return survey is { Backups.Count: var count }
                ? new("BackupRepository", CheckStatus.Passed, $"the cluster takes no backups, and can read {count} of another cluster")
                : new("BackupRepository", CheckStatus.Warning, "the repository responds, but could not be listed in time", SlowRemedy);
        }
        catch (PgClusterException e)
        {
            return new("BackupRepository", CheckStatus.Failed, e.Message, BackupHealth.AccessRemedy, e.Reason);
        }
    }

    /// <summary>Has the primary survey the repository now. Returns <paramref name="stored"/> itself if it cannot, or not in time.</summary>
    private static async Task<BackupStatus?> RefreshAsync(
        ClusterScope cluster, ClusterView view, BackupStatus? stored, CancellationToken cancellationToken)
    {
        if (view.Primary is not { Backup: not null, Postgres: { } server } primary)
        {
            return stored;
        }

        try
        {
            return await RepositoryCheck.SurveyAsync(cluster.Peers.Backups(primary.Name), cluster.Time, cancellationToken) is { } survey
                ? BackupHealth.Surveyed(stored, survey, server.SystemIdentifier, cluster.Time.GetUtcNow(), server.ServerVersion)
                : stored;
        }
        catch (PgClusterException e)
        {
            return new(cluster.Time.GetUtcNow()) { Error = e.Message };
        }
    }

    /// <summary>Turns a pass that rests on the stored status into a warning that names the time of that status.</summary>
    private static PreflightCheck AsOf(PreflightCheck check, BackupStatus? stored, ClusterView view)
    {
        if (check is not { Name: "BackupRepository", Status: CheckStatus.Passed })
        {
            return check;
        }

        var (cause, remedy) = view.Primary is { Backup: not null }
            ? ("the repository responds, but could not be listed in time", SlowRemedy)
            : ("no primary could read the repository", "repeat the check when a node with the [backup] section is the primary");
        var evidence = $"{cause}; the results are of {RestorableRanges.Text(stored!.SurveyedAt)}";
        return check with { Status = CheckStatus.Warning, Evidence = evidence, Remedy = remedy };
    }

    private static IEnumerable<PreflightCheck> OfArchiver(ClusterView view, BackupStatus? status)
    {
        if (view.Primary is { Postgres.ArchiverFailing: true } primary && status?.Newest?.RestorableUntil is { } until)
        {
            yield return new("BackupWal", CheckStatus.Failed,
                $"archive_command fails on {primary.Name}, so no time after {RestorableRanges.Text(until)} can be restored",
                "correct the error in the server log of the primary");
        }
    }

    private static IEnumerable<PreflightCheck> OfNodes(ClusterView view)
    {
        foreach (var node in view.Nodes.Where(node => node.Answers))
        {
            if ((node.Backup is null ? "its agent has no backup repository, or is too old" : node.Backup!.Problem) is { } problem)
            {
                yield return new("BackupNode", CheckStatus.Failed, $"{node.Name} cannot archive to the repository: {problem}",
                    "every node must be able to archive, because any node may become the primary");
            }

            if (node.Backup?.SideServerPort is { } port)
            {
                yield return new("SideServer", CheckStatus.Warning, $"a restored server is running on {node.Name}, port {port}",
                    "run Complete-PgClusterRestore -SideServer when it is no longer needed");
            }
        }
    }
}
