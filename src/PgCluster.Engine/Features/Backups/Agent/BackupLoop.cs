using Microsoft.Extensions.Logging;
using PgCluster.Engine.Leadership;
using PgCluster.Engine.Node;

namespace PgCluster.Engine.Features.Backups;

/// <summary>
/// Keeps the node ready to archive, and runs the backups and test restores that are due. It is independent of the main loop and takes no
/// lock, so no backup can delay a failover.
/// </summary>
internal sealed partial class BackupLoop(
    IAgentBasics node, IStoreView etcd, ILocalServer local, ILeaseStatus lease, BackupAccess backups, StanzaNotes notes,
    LeaderBackups leader, NodeRecovery recovery)
{
    private const string OtherOwnerRemedy =
        "for a copy, set backup.read_only or backup.stanza; if that cluster no longer runs, use Backup-PgCluster -TakeOver";

    private static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(15);

    // The postmaster and the timestamp of the last check of the repository. The default value makes the next round check again.
    private (int Postmaster, long At) _checked;
    // The restore whose replaced WAL this loop last tried to archive, and the timestamp at which that failed.
    private (RestoreRecord? Restore, long? FailedAt) _archived;
    // 0 until this loop has started a test restore.
    private long _testStartedAt;
    private string? _logged;

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        try
        {
            await recovery.RemoveSearchLeftoversAsync(cancellationToken);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or PgClusterException)
        {
            LogFailed(node.Logger, e.Message);
        }

        while (node.Config.Backup.IsEnabled)
        {
            await Task.Delay(node.Time.AlignToTick(node.Config.Agent.ProbeInterval), node.Time, cancellationToken);
            await TryRoundAsync(cancellationToken);
        }
    }

    private async Task TryRoundAsync(CancellationToken cancellationToken)
    {
        try
        {
            // The disk is checked for data that a restore has replaced. Without a restore in etcd, the check is repeated until it has found
            // none, because etcd may have lost the record, or version 0.2.0 may have begun the restore.
            if (backups.State.HasReplacedData != false || backups.Restore is not null)
            {
                recovery.ReportReplacedData();
            }

            // After an interrupted restore in place, the node's base backup needs the space.
            if (local.Status is { HalfRewound: true })
            {
                await recovery.RemoveLeftoversAsync(cancellationToken);
            }

            // A round needs a running server whose data is neither replaced nor another cluster's, and an agent that has no job.
            if (local is { WaitsFor: null, Job: null, Status: { State: NodeState.Running } server } && etcd.Cluster is not null
                && !server.Restoring && etcd.Lineage.Includes(server))
            {
                await RoundAsync(server, cancellationToken);
                _logged = null;
            }
        }
        catch (PgClusterException e) when (e.Reason is Reason.StoreUnavailable or Reason.NoQuorum)
        {
            node.LogFailure(e);
        }
#pragma warning disable CA1031 // This loop must survive any error, or no backup would be taken again.
        catch (Exception e) when (!cancellationToken.IsCancellationRequested)
#pragma warning restore CA1031
        {
            if (Interlocked.Exchange(ref _logged, e.Message) != e.Message)
            {
                LogFailed(node.Logger, e.Message);
            }
        }
    }

    private async Task RoundAsync(PostgresStatus server, CancellationToken cancellationToken)
    {
        var records = await BackupRecords.ReadAsync(etcd.Store, cancellationToken);
        backups.Work.BackupStatus = records.Status;

        // Check whether this node can archive: at each interval, after a restart of its server, and on a primary before a requested backup.
        // The interval is short while there is a problem.
        var hasProblem = backups.State is not { Problem: null, OtherOwner: null };
        var interval = hasProblem ? RetryInterval : BackupHealth.SurveyInterval;
        var isDue = _checked.Postmaster != server.PostmasterPid || node.Time.GetElapsedTime(_checked.At) > interval;
        if (isDue || (records.Request is not null && server.Role == NodeRole.Primary))
        {
            await recovery.RemoveLeftoversAsync(cancellationToken);
            // If only a request has caused this check, and no problem is known, the server's settings are checked without the repository.
            var readsRepository = isDue || hasProblem;
            var problem = await FindProblemAsync(server, records, readsRepository, cancellationToken);

            // A rejoin or a failover can disturb the check, so the next round confirms a new problem.
            var isNewProblem = problem is not null && backups.State.Problem is null;
            _checked = isNewProblem ? default : (server.PostmasterPid, node.Time.GetTimestamp());
            backups.Work.UpdateBackupState(state => state with { Problem = problem });
        }

        if (backups.OnlyReadsRepository)
        {
            return;
        }

        await ArchiveReplacedAsync(cancellationToken);
        if (server.Role == NodeRole.Primary && lease.IsHeld)
        {
            await leader.RunAsync(server, records, cancellationToken);
        }

        // Every agent chooses the tester from the same reports, so only one of them starts the test restore.
        if (BackupSchedule.IsTestDue(node.Config.Backup, records, node.Time.GetUtcNow()) && recovery.IsIdle
            && (_testStartedAt == 0 || node.Time.GetElapsedTime(_testStartedAt) > RetryInterval)
            && BackupSchedule.TesterOf(await etcd.Store.GetReportsAsync(cancellationToken)) == node.Self.Name)
        {
            _testStartedAt = node.Time.GetTimestamp();
            await recovery.StartAsync(new(Guid.NewGuid().ToString("n"), RecoveryPurposes.ScheduledTest), cancellationToken);
        }
    }

    private bool IsArchivingRetryDue => _archived.FailedAt is { } at && node.Time.GetElapsedTime(at) > RetryInterval;

    /// <summary>Archives the WAL of the data that a restore has replaced. A failure is retried, but does not prevent the backups.</summary>
    private async Task ArchiveReplacedAsync(CancellationToken cancellationToken)
    {
        if (_archived.Restore != backups.Restore || IsArchivingRetryDue)
        {
            try
            {
                _archived = (backups.Restore, null);
                await recovery.ArchiveReplacedAsync(cancellationToken);
            }
            catch (PgClusterException e)
            {
                _archived.FailedAt = node.Time.GetTimestamp();
                LogNotArchived(node.Logger, e.Message);
            }
        }
    }

    /// <summary>
    /// Why this node could not archive; null if it could. A standby is checked too, because it must be able to archive after its promotion.
    /// </summary>
    private async Task<string?> FindProblemAsync(
        PostgresStatus server, BackupRecords records, bool readsRepository, CancellationToken cancellationToken)
    {
        if (StanzaRule.IsOnlyRead(node.Config, backups.Restore) && !node.Config.Backup.ReadOnly)
        {
            return $"the cluster is a copy, and the stanza {backups.Restore?.CopyOf} is the original's; "
                + "set backup.read_only or backup.stanza";
        }

        try
        {
            var catalog = readsRepository && !node.Config.Backup.ReadOnly
                ? await backups.Ports.Repository.ReadAsync(CatalogDepth.Backups, cancellationToken)
                : null;

            // During Backup-PgCluster -TakeOver, the recorded owner is ignored, so that this node may archive to the stanza.
            var owner = records.Request is { TakesOver: true } ? null : catalog?.Owner;
            var isOwn = await notes.VerifyOwnerAsync(catalog?.SystemIdentifier, owner, cancellationToken);
            var problem = await backups.Ports.Repository.ConfigureServerAsync(hasOtherOwner: !isOwn, cancellationToken);
            if (!isOwn)
            {
                return $"the stanza belongs to the cluster at {backups.State.OtherOwner}; {problem ?? OtherOwnerRemedy}";
            }

            if (problem is not null)
            {
                return problem;
            }

            if (catalog?.UnwritableDirectory is { } directory)
            {
                return $"{directory} is not writable; check its permissions, and whether it is mounted read-only";
            }

            var lacksLeadersBackups =
                server.Role == NodeRole.Standby && records.Status?.Newest is not null && catalog is { Backups.Count: 0 };
            return lacksLeadersBackups
                ? "its repository lacks the backups that the leader sees; all nodes must share one repository"
                : null;
        }
        catch (PgClusterException e)
        {
            return e.Message;
        }
    }

    [LoggerMessage(2500, LogLevel.Warning, "Could not run the backup schedule: {Error}")]
    private static partial void LogFailed(ILogger logger, string error);

    [LoggerMessage(2508, LogLevel.Warning, "Could not archive the WAL from before the restore: {Error}")]
    private static partial void LogNotArchived(ILogger logger, string error);
}
