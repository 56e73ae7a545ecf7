using System.Globalization;
using PgCluster.Adapters.Grpc;
using PgCluster.Engine.Configuration;
using PgCluster.Engine.Operations;

namespace PgCluster.Client;

// Backups and restores.
internal sealed partial class ClusterConnection
{
    private const string Backups = "managing backups";

    public async Task<(IReadOnlyList<ClusterBackup> Backups, IReadOnlyList<RestorableRange> Ranges, IReadOnlyList<string> Gaps)>
        GetBackupsAsync(CancellationToken cancellationToken)
    {
        var survey = await (await BackupsAsync(cancellationToken)).SurveyAsync(cancellationToken);
        return (survey.Backups, survey.Ranges, survey.Gaps);
    }

    /// <inheritdoc cref="ClusterBackups.BackUpAsync"/>
    public async Task<ClusterBackup> BackUpAsync(BackupType type, IProgress<string>? progress, CancellationToken cancellationToken) =>
        await (await BackupsAsync(cancellationToken)).BackUpAsync(type, progress, cancellationToken);

    /// <inheritdoc cref="ClusterBackups.TestAsync"/>
    public async Task<BackupTestResult> TestBackupAsync(
        string? node, string? label, Func<RestoredServer, Task<string?>>? check, IProgress<string>? progress,
        CancellationToken cancellationToken) =>
        await (await BackupsAsync(cancellationToken)).TestAsync(node, label, check, progress, cancellationToken);

    /// <inheritdoc cref="ClusterBackups.FindLostWritesAsync"/>
    /// <param name="node">Null for the former primary of the last automatic or forced failover.</param>
    public async Task<IReadOnlyList<LostWrite>> FindLostWritesAsync(
        string? node, IProgress<string>? progress, CancellationToken cancellationToken)
    {
        var backups = await BackupsAsync(cancellationToken);
        node ??= (await GetHistoryAsync(cancellationToken)).FirstOrDefault(MayHaveLostWrites)?.OldPrimary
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

    /// <param name="progress">Receives the progress of the recovery.</param>
    public async Task<PlannedRestore> PrepareAsync(RestoreRequest request, IProgress<string>? progress,
        CancellationToken cancellationToken) => new(
        await PlanAsync(
            cluster => new RestoreOperation(cluster, request, _time.LocalTimeZone)
            {
                Progress = progress, Certificate = CertificateNames.Read(_file.Tls.CertFile),
            },
            needs: (ManagerCapability.ServerControl, Backups, ManagerTask.Other), cancellationToken));

    private async Task<ClusterBackups> BackupsAsync(CancellationToken cancellationToken)
    {
        Require(ManagerCapability.ServerControl, Backups);
        return new((await _sites.NowAsync(cancellationToken)).Scope);
    }
}

/// <summary>A restore that has not started, with the texts that cmdlets and commands share.</summary>
internal sealed class PlannedRestore(RestoreOperation operation) : IOperation<RestorePlan>
{
    public OperationPlan Plan => operation.Plan;

    public RestorePlan Details => operation.Details;

    /// <inheritdoc cref="RestoreOperation.Server"/>
    public RestoredServer? Server => operation.Server;

    public string Change =>
        $"Restore {(Plan.To is null ? $"a side server of cluster '{Plan.Cluster}'" : $"cluster '{Plan.Cluster}'")} to {Details.Target}, "
        + $"from backup {Details.Label} on {Details.Node}. This discards {Details.Discards}. "
        + (Details.ExpectedSeconds is { } seconds
            ? string.Create(CultureInfo.InvariantCulture,
                $"The recovery takes about {DurationText.Format(TimeSpan.FromSeconds(Math.Ceiling(seconds)))}")
            : "The duration is unknown, because no test restore has been run");

    public Task<OperationReport> RunAsync(IOperationObserver? observer, CancellationToken cancellationToken) =>
        operation.RunAsync(observer, cancellationToken);

    public string Summarize(OperationReport report) => report.Outcome switch
    {
        OperationOutcome.Succeeded when Plan.To is null => string.Create(
            CultureInfo.InvariantCulture, $"A read-only server at {Server!.Host}:{Server.Port} has the data as of {Details.Target}."),
        OperationOutcome.Succeeded =>
            $"Cluster '{Plan.Cluster}' was restored. Its old data is kept on {Details.Node} until Complete-PgClusterRestore.",
        OperationOutcome.RolledBack => $"The restore failed, and cluster '{Plan.Cluster}' is unchanged: {report.Error}.",
        _ => $"The restore of cluster '{Plan.Cluster}' did not complete: {report.Error}.",
    };
}
