using PgCluster.Engine.Configuration;
using PgCluster.Engine.Operations;

namespace PgCluster.Client;

/// <summary>A cluster's backups, their tests, and the search for lost writes.</summary>
internal sealed class BackupClient(ClusterConnection connection, ClusterSites sites)
{
    public const string Subject = "managing backups";

    public async Task<(IReadOnlyList<ClusterBackup> Backups, IReadOnlyList<RestorableRange> Ranges, IReadOnlyList<string> Gaps)>
        ListAsync(CancellationToken cancellationToken)
    {
        var survey = await (await BackupsAsync(cancellationToken)).SurveyAsync(cancellationToken);
        return (survey.Backups, survey.Ranges, survey.Gaps);
    }

    /// <inheritdoc cref="ClusterBackups.BackUpAsync"/>
    public async Task<ClusterBackup> BackUpAsync(BackupType type, IProgress<string>? progress, CancellationToken cancellationToken) =>
        await (await BackupsAsync(cancellationToken)).BackUpAsync(type, progress, cancellationToken);

    /// <inheritdoc cref="ClusterBackups.TestAsync"/>
    public async Task<BackupTestResult> TestAsync(
        string? node, string? label, Func<RestoredServer, Task<string?>>? check, IProgress<string>? progress,
        CancellationToken cancellationToken) =>
        await (await BackupsAsync(cancellationToken)).TestAsync(node, label, check, progress, cancellationToken);

    /// <inheritdoc cref="ClusterBackups.FindLostWritesAsync"/>
    /// <param name="node">Null for the former primary of the last automatic or forced failover.</param>
    public async Task<IReadOnlyList<LostWrite>> FindLostWritesAsync(
        string? node, IProgress<string>? progress, CancellationToken cancellationToken)
    {
        var backups = await BackupsAsync(cancellationToken);
        node ??= (await connection.GetHistoryAsync(cancellationToken)).FirstOrDefault(MayHaveLostWrites)?.OldPrimary
            ?? throw new PgClusterException(Reason.InvalidArgument, "the history has no automatic or forced failover")
            {
                Remedy = "specify the node that discarded the commits",
            };
        return await backups.FindLostWritesAsync(node, progress, cancellationToken);

        static bool MayHaveLostWrites(OperationReport report) =>
            report is { Kind: OperationKinds.Takeover } or { Kind: OperationKinds.Failover, Forced: true }
            && report is { OldPrimary: not null, NewPrimary: not null } && report.OldPrimary != report.NewPrimary;
    }

    /// <inheritdoc cref="ClusterBackups.CompleteRestoreAsync"/>
    public async Task<(IReadOnlyList<string> Removed, IReadOnlyList<string> Skipped)> CompleteRestoreAsync(
        CancellationToken cancellationToken) =>
        await (await BackupsAsync(cancellationToken)).CompleteRestoreAsync(cancellationToken);

    private async Task<ClusterBackups> BackupsAsync(CancellationToken cancellationToken)
    {
        connection.Require(ManagerCapability.ServerControl, Subject);
        return new((await sites.NowAsync(cancellationToken)).Scope);
    }
}
