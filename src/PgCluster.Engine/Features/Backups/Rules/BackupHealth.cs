namespace PgCluster.Engine.Features.Backups;

/// <summary>The checks of the backups, for Test-PgCluster, the metrics and the notifications.</summary>
internal static class BackupHealth
{
    public const string AccessRemedy = "check that the repository is up, that the nodes can reach it, and the [backup] section";

    /// <summary>How often the leader surveys the repository.</summary>
    public static readonly TimeSpan SurveyInterval = TimeSpan.FromMinutes(5);

    /// <summary>A restore that is unfinished for this long was probably forgotten, and the repository grows without limit.</summary>
    private static readonly TimeSpan HoldLimit = TimeSpan.FromDays(7);

    /// <summary>The status after a survey. The outcome of the last backup is kept.</summary>
    public static BackupStatus Surveyed(
        BackupStatus? before, BackupSurvey survey, string? systemIdentifier, DateTimeOffset now, string? serverVersion = null)
    {
        var restorable = survey.Ranges.Where(range => range.IsCurrent).SelectMany(range => range.Backups).ToHashSet();
        string? error;
        if (survey.SystemIdentifier is null)
        {
            error = before?.FirstBackupAt is null ? null : "the stanza is missing from the repository, although the cluster had backups";
        }
        else if (systemIdentifier is not null && survey.SystemIdentifier != systemIdentifier)
        {
            error = $"the stanza belongs to the system identifier {survey.SystemIdentifier}, but the cluster has {systemIdentifier}"
                + (StanzaRule.VersionMismatch(survey, "the cluster", serverVersion) is { } mismatch ? $"; {mismatch}" : "");
        }
        else
        {
            error = null;
        }

        var newest = error is null ? survey.Backups.LastOrDefault(backup => restorable.Contains(backup.Label)) : null;
        return new(now)
        {
            Error = error,
            Gaps = survey.Gaps,
            Newest = newest,
            NewestFull = newest is null
                ? null
                : survey.Backups.LastOrDefault(b => b.Type == BackupType.Full && restorable.Contains(b.Label)),
            FreeBytes = survey.FreeBytes,
            FirstBackupAt = before?.FirstBackupAt ?? (newest is null ? null : now),
            Failure = newest?.StartedAt > before?.Failure?.At ? null : before?.Failure,
        };
    }

    public static IEnumerable<PreflightCheck> Check(BackupConfig config, BackupRecords records, DateTimeOffset now)
    {
        const string StanzaRemedy = "check the [backup] section and the access to the repository; "
            + "for the stanza of another cluster, run Restore-PgCluster on a cluster of its major version, or set backup.stanza";
        if (records.Status is not { } status || now - status.SurveyedAt > SurveyInterval * 3)
        {
            yield return new(
                "BackupRepository", CheckStatus.Failed, "the leader has not read the backup repository recently", AccessRemedy);
            yield break;
        }

        if (status.Error is { } error)
        {
            var remedy = error.Contains("stanza", StringComparison.Ordinal) ? StanzaRemedy : AccessRemedy;
            yield return new("BackupRepository", CheckStatus.Failed, error, remedy, Reason.BackupFailed);
            yield break;
        }

        yield return new("BackupRepository", CheckStatus.Passed, "the leader can read the backup repository");
        foreach (var gap in status.Gaps ?? [])
        {
            yield return new("BackupWal", CheckStatus.Failed, gap, RemedyOf(gap));
        }

        if (status is { FreeBytes: { } free, NewestFull.StoredBytes: var needed })
        {
            var evidence = $"the repository has {free >> 20} MiB free, and the last full backup used {needed >> 20} MiB";
            yield return free < needed * 1.2
                ? new("BackupSpace", CheckStatus.Warning, evidence, "enlarge the repository, or run Remove-PgBackup for the oldest backup")
                : new("BackupSpace", CheckStatus.Passed, evidence);
        }

        yield return Age(config, status, now);
        if (status.Newest is not null)
        {
            yield return Proof(config, status, records.Test, now);
        }
    }

    public static PreflightCheck Expiry(
        RestoreHold? restore, IReadOnlyList<RepositoryUser> nodes, string? error, DateTimeOffset now, string? remedy = null)
    {
        const string Name = "BackupExpiry";
        var hold = ExpiryRule.FindHold(restore, nodes);
        var evidence = hold is null ? "no recovery prevents the expiry of backups" : $"no backup expires, because {hold.Cause}";
        return hold?.Kind switch
        {
            ExpiryHoldKind.Restore => new(Name, now - restore?.Since > HoldLimit ? CheckStatus.Failed : CheckStatus.Warning, evidence,
                "verify that you have the data that you need, and then run Complete-PgClusterRestore"),
            ExpiryHoldKind.Unknown =>
                new(Name, CheckStatus.Warning, evidence, "start or upgrade that agent, or remove the node") { Node = hold.Node },
            _ when error is not null => new(
                Name, CheckStatus.Warning, $"could not remove the expired backups: {error}",
                remedy ?? "check the access to the repository"),
            _ => new(Name, CheckStatus.Passed, evidence),
        };
    }

    private static string RemedyOf(string gap)
    {
        if (gap.Contains(RestorableRanges.OfAnotherServer, StringComparison.Ordinal))
        {
            return "run Invoke-PgFailover to begin a later timeline, or move that file out of the repository";
        }

        return "put what is missing back, or run Backup-PgCluster -Type Full; "
            + "a gap fails this check until the backups before it expire, or you remove them with Remove-PgBackup";
    }

    private static PreflightCheck Age(BackupConfig config, BackupStatus status, DateTimeOffset now)
    {
        const string Name = "BackupAge";
        var failure = status.Failure is { } last ? $"; the last attempt failed at {RestorableRanges.Text(last.At)}: {last.Error}" : "";
        if (status.Newest is not { } newest)
        {
            return new(Name, CheckStatus.Failed, $"the repository has no backup that can be restored{failure}", "run Backup-PgCluster");
        }

        var evidence = $"the newest backup, {newest.Label}, ended at {RestorableRanges.Text(newest.FinishedAt)}";
        if (newest.HasDamagedPages)
        {
            return new(Name, CheckStatus.Failed, $"{evidence} and has pages with an invalid checksum", "run pg_amcheck on the primary");
        }

        if (config.MaxAge > TimeSpan.Zero && now - newest.FinishedAt > config.MaxAge)
        {
            return new(Name, CheckStatus.Failed, $"{evidence}, which exceeds backup.max_age{failure}", "run Backup-PgCluster");
        }

        if (failure.Length > 0)
        {
            return new(Name, CheckStatus.Warning, evidence + failure, "correct the cause, and run Backup-PgCluster");
        }

        return new(Name, CheckStatus.Passed, evidence);
    }

    private static PreflightCheck Proof(BackupConfig config, BackupStatus status, BackupTestResult? test, DateTimeOffset now)
    {
        const string Name = "BackupProven";
        var isOverdue = config.TestInterval > TimeSpan.Zero && now - (test?.StartedAt ?? status.FirstBackupAt) > config.TestInterval * 2;
        if (test is null)
        {
            return new(
                Name, isOverdue ? CheckStatus.Failed : CheckStatus.Warning, "no backup has been restored in a test", "run Test-PgBackup");
        }

        var evidence = $"the test restore of {test.Label} at {RestorableRanges.Text(test.StartedAt)}";
        var range = status.Newest?.Label == test.Label
            ? $", so no time after {RestorableRanges.Text(status.Newest.FinishedAt)} is proven"
            : "";
        if (test.Error is { } error)
        {
            return new(Name, CheckStatus.Failed, $"{evidence} failed{range}: {error}",
                "correct the cause, raise backup.keep_full to keep the older backups, take a full backup, and run Test-PgBackup");
        }

        if (isOverdue)
        {
            return new(Name, CheckStatus.Failed, $"{evidence} is older than twice backup.test_interval", "run Test-PgBackup");
        }

        return new(Name, CheckStatus.Passed, $"{evidence} passed");
    }
}
