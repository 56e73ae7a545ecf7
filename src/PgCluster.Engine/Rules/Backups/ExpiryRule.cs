using PgCluster.Engine.Configuration;
using PgCluster.Engine.State;

namespace PgCluster.Engine.Rules;

/// <summary>Decides whether backups may expire, and how many are kept.</summary>
internal static class ExpiryRule
{
    /// <summary>Why nothing may be removed from the repository now; null when nothing prevents it.</summary>
    /// <param name="nodes">Every member of the cluster.</param>
    public static ExpiryHold? FindHold(RestoreHold? restore, IEnumerable<RepositoryUser> nodes) => restore is not null
        ? new(ExpiryHoldKind.Restore,
            $"the restore on {restore.Node} has not been completed (first attempt: {RestorableRanges.Text(restore.Since)})")
        : nodes.Select(HoldOf).OfType<ExpiryHold>().MinBy(hold => hold.Kind);

    /// <summary>
    /// True when a backup that starts now is kept in addition to backup.keep_full. After a restore or a new system identifier, the
    /// cluster may have the wrong data, and a backup of it must not displace an earlier one.
    /// </summary>
    public static bool IsExtra(BackupRecords records, RestoreRecord? restore, ClusterRecord? cluster, BackupSurvey survey) =>
        records.Hold is not null || (restore is not null && records.Request?.Id == restore.Id)
        || (cluster?.Replaces is not null && survey.Backups.Count == 0);

    /// <summary>The number of the newest full backups to keep; null when nothing may expire.</summary>
    public static int? FullBackupsToKeep(
        BackupConfig config, BackupCatalog catalog, ClusterRecord? cluster, RestoreRecord? restore, DateTimeOffset now)
    {
        var (counted, extra) = (0, 0);
        foreach (var backup in catalog.Backups.Where(b => b.Type == BackupType.Full).Reverse().TakeWhile(_ => counted < config.KeepFull))
        {
            // Version 0.2.0 marked the backup after a restore only with the id of that restore.
            var isExtra = catalog.ExtraBackups.Concat(catalog.IncompleteBackups).Contains(backup.Label)
                || (restore is not null && backup.RequestId == restore.Id);
            (counted, extra) = isExtra ? (counted, extra + 1) : (counted + 1, extra);
        }

        // The retention in an administrator's file cannot be extended, because it may be a time.
        return !StanzaRule.IsOwn(catalog.SystemIdentifier, cluster) || counted == 0 || (extra > 0 && config.ConfigFile.Length > 0)
            ? null
            : Math.Max(config.KeepFull + extra, NeededForWindow(config, catalog, now));
    }

    /// <summary>The window needs a backup that ended before it, and from which the current timeline can be reached.</summary>
    private static int NeededForWindow(BackupConfig config, BackupCatalog catalog, DateTimeOffset now)
    {
        var usable = RestorableRanges.Survey(catalog, null, null).Ranges.Where(r => r.IsCurrent).SelectMany(r => r.Backups).ToHashSet();
        var fulls = catalog.Backups.Where(backup => backup.Type == BackupType.Full).ToList();
        var first = fulls.FindLastIndex(backup => backup.FinishedAt < now.AddDays(-config.KeepDays) && usable.Contains(backup.Label));
        return config.KeepDays == 0 ? 0 : first < 0 ? Math.Max(fulls.Count, catalog.FullBackupsOfAllSystems) : fulls.Count - first;
    }

    /// <summary>Why not even an operator may remove a backup now; null when no node that responds reads the repository.</summary>
    public static string? FindReader(IEnumerable<RepositoryUser> nodes) => nodes.Select(node => node switch
    {
        { Backup: { Recovery: { } purpose, SideServerPort: null } } => $"{node.Name} runs a {purpose}",
        { Backup.Percent: not null } => $"{node.Name} takes a backup",
        { Job.Kind: JobKinds.BaseBackup } => $"{node.Name} is being reinitialized",
        _ => null,
    }).FirstOrDefault(cause => cause is not null);

    private static ExpiryHold? HoldOf(RepositoryUser node) => node switch
    {
        { Backup.Recovery: RecoveryPurposes.Restore } or { Backup.HasReplacedData: true } or { Job.Kind: JobKinds.Restore } =>
            new(ExpiryHoldKind.Restore, $"the restore on {node.Name} has not been completed"),
        { Backup: null or { HasReplacedData: null } } =>
            new(ExpiryHoldKind.Unknown, $"the agent of {node.Name} does not report whether it runs a recovery"),
        { Backup.Recovery: { } purpose } => new(ExpiryHoldKind.Recovery, $"{node.Name} runs a {purpose}"),

        // A rewind and a start read archived WAL, and a base backup may come from the repository.
        { Job: { } job } => new(ExpiryHoldKind.Recovery, $"{node.Name} may read the repository for a {job.Kind}"),
        _ => null,
    };
}

/// <param name="Backup">Null when the node's agent does not respond, or has no repository.</param>
internal sealed record RepositoryUser(string Name, NodeBackupState? Backup, NodeJob? Job);

internal sealed record ExpiryHold(ExpiryHoldKind Kind, string Cause);

/// <summary>In order of precedence.</summary>
internal enum ExpiryHoldKind
{
    /// <summary>Lasts until an operator completes the restore.</summary>
    Restore,

    /// <summary>Lasts until every agent reports its state.</summary>
    Unknown,

    /// <summary>Ends automatically.</summary>
    Recovery,
}
