namespace PgCluster.Engine.Features.Backups;

/// <summary>
/// Chooses among the database systems of a stanza. pg_upgrade creates a new system, whose timelines and WAL positions repeat those of the
/// old one. Only a label or a time therefore identifies a former system.
/// </summary>
internal static class SystemChoice
{
    /// <summary>The system that an order names, or that has its backup; otherwise the newest one.</summary>
    /// <exception cref="PgClusterException"><see cref="Reason.PreflightFailed"/>: the stanza does not have the named system.</exception>
    public static BackupSurvey Of(RecoveryOrder order, BackupSurvey stanza) => order.SystemIdentifier is { } named
        ? stanza.Systems.FirstOrDefault(system => system.SystemIdentifier == named)
            ?? throw new PgClusterException(Reason.PreflightFailed, $"the repository has no backup of the database system {named}")
        : OfBackup(order.Label, stanza);

    public static BackupSurvey OfBackup(string? label, BackupSurvey stanza) =>
        stanza.Systems.FirstOrDefault(system => system.Backups.Any(backup => backup.Label == label)) ?? stanza;

    /// <summary>Names a former system in the order if its label requires that, or if no later system reaches its time.</summary>
    public static RecoveryOrder Resolve(RecoveryOrder order, BackupSurvey stanza)
    {
        var system = order is { Time: not null, Label: null, SystemIdentifier: null }
            ? stanza.Systems.LastOrDefault(one => BackupChoice.Find(order, one) is not null) ?? stanza
            : Of(order, stanza);
        return system.IsFormer ? order with { SystemIdentifier = system.SystemIdentifier } : order;
    }

    /// <summary>The backups of other systems that reach the order's time too, as they do for the time before a rollback.</summary>
    public static IEnumerable<ClusterBackup> Alternatives(RecoveryOrder order, BackupSurvey stanza) =>
        stanza.Systems.Where(system => order is { Time: not null, Label: null } && system != Of(order, stanza))
            .Select(system => BackupChoice.Find(order, system)?.Backup).OfType<ClusterBackup>();

    /// <summary>
    /// The last backup that began before the order's time, if it belongs to another system than the order's. Null too if the operator has
    /// chosen by a label or a timeline.
    /// </summary>
    public static ClusterBackup? BackupOfOther(RecoveryOrder order, BackupSurvey stanza)
    {
        if (order is not { Time: { } time, Label: null, Timeline: null })
        {
            return null;
        }

        // The times of backups have whole seconds.
        var last = Listing(stanza).Backups.LastOrDefault(backup => backup.StartedAt.AddSeconds(1) <= time);
        return last is not null && OfBackup(last.Label, stanza) != Of(order, stanza) ? last : null;
    }

    /// <summary>All systems in one list for an operator. Only the newest system has current ranges.</summary>
    public static BackupSurvey Listing(BackupSurvey stanza) => new(
        stanza.SystemIdentifier, [.. stanza.Systems.SelectMany(system => system.Backups).OrderBy(backup => backup.StartedAt)],
        [.. stanza.Systems.SelectMany(system => system.Ranges.Select(r => r with { IsCurrent = r.IsCurrent && !system.IsFormer }))],
        [.. stanza.Systems.SelectMany(one => one.Gaps.Select(gap => one.IsFormer ? $"PostgreSQL {one.MajorVersion}: {gap}" : gap))]);
}
