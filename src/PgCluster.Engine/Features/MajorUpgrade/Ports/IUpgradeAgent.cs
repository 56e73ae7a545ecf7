namespace PgCluster.Engine.Features.MajorUpgrade;

/// <summary>An agent's part in a major upgrade up to the cutover. Afterwards it acts on <see cref="UpgradeRecord"/> alone.</summary>
internal interface IUpgradeAgent
{
    Task<UpgradeSurvey> SurveyAsync(CancellationToken cancellationToken);

    /// <inheritdoc cref="IVersionTrials.TryAsync"/>
    Task<VersionTrial> TryAsync(int version, UpgradeSurvey? survey, CancellationToken cancellationToken);

    /// <inheritdoc cref="IVersionTrials.RehearseAsync"/>
    Task<RehearsalResult> RehearseAsync(RehearsalOrder order, CancellationToken cancellationToken);

    /// <inheritdoc cref="IVersionTrials.KeepRehearsalAsync"/>
    Task KeepRehearsalAsync(string id, TimeSpan length, CancellationToken cancellationToken);

    /// <inheritdoc cref="IServerUpgrade.PrepareAsync"/>
    Task PrepareAsync(OperationToken operation, int to, CancellationToken cancellationToken);

    /// <summary>Shuts the server down cleanly, and returns its latest checkpoint. A leader also releases the lease.</summary>
    Task<Lsn> StopAsync(OperationToken operation, CancellationToken cancellationToken);

    /// <summary>Stops the leader's server in whatever state it is, and releases the lease.</summary>
    Task StopForRollbackAsync(OperationToken operation, CancellationToken cancellationToken);

    /// <inheritdoc cref="IServerUpgrade.ConvertAsync"/>
    Task<UpgradedData> ConvertAsync(OperationToken operation, Lsn checkpoint, CancellationToken cancellationToken);

    /// <summary>Completes this node's new directory on disk. A standby first creates it from the primary's package.</summary>
    Task LinkAsync(OperationToken operation, Lsn checkpoint, CancellationToken cancellationToken);

    /// <inheritdoc cref="IServerUpgrade.ReadPackage"/>
    Task<ReadOnlyMemory<byte>> ReadPackageAsync(string id, long offset, CancellationToken cancellationToken);

    /// <summary>Collects coarse statistics.</summary>
    Task AnalyzeAsync(CancellationToken cancellationToken);
}
