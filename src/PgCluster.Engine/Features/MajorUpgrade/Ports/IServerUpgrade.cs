using PgCluster.Engine.Features.Settings;

namespace PgCluster.Engine.Features.MajorUpgrade;

/// <summary>Creates a data directory of another major version beside the server's own, and exchanges the two.</summary>
internal interface IServerUpgrade
{
    /// <summary>Null when there is no second directory. The value is cached, so the main loop may read it.</summary>
    UpgradeFiles? Files { get; }

    /// <summary>Runs initdb beside the running primary.</summary>
    Task PrepareAsync(string id, int to, CancellationToken cancellationToken);

    /// <summary>Waits until the consumers of the primary's logical slots have confirmed every change.</summary>
    Task DrainSlotsAsync(CancellationToken cancellationToken);

    /// <summary>Runs pg_upgrade on the stopped primary, and writes the package for the standbys.</summary>
    Task<UpgradedData> ConvertAsync(CancellationToken cancellationToken);

    /// <summary>A part of the package, which has the new catalogs and the names of the relation files; empty at its end.</summary>
    ReadOnlyMemory<byte> ReadPackage(long offset);

    /// <summary>Creates the new directory of a stopped standby from the package and from its own relation files.</summary>
    Task LinkAsync(UpgradeRecord upgrade, Func<long, Task<ReadOnlyMemory<byte>>> readPackage, CancellationToken cancellationToken);

    /// <summary>Writes the new directory to disk. Its stage is then <see cref="UpgradeStages.Linked"/>.</summary>
    Task FlushAsync(CancellationToken cancellationToken);

    Task KeepAsync(int incarnation, CancellationToken cancellationToken);

    /// <summary>Exchanges the directories. If the old one has changed since they were linked, the new one becomes obsolete.</summary>
    /// <param name="synchronousStandbyNames">Null to keep the node's own.</param>
    Task InstallAsync(string? synchronousStandbyNames, CancellationToken cancellationToken);

    /// <summary>Puts the old directory back, unless the new version has run. The other directory becomes obsolete.</summary>
    Task UndoAsync(CancellationToken cancellationToken);

    /// <summary>Removes the second directory, unless <see cref="Files"/> has changed.</summary>
    Task RemoveAsync(UpgradeFiles files, CancellationToken cancellationToken);

    /// <summary>Collects the planner's statistics in every database.</summary>
    /// <param name="isCoarse">True for the smallest sample, whose duration does not depend on the size of the tables.</param>
    /// <returns>The tables whose ANALYZE failed, each with its database and the error.</returns>
    Task<IReadOnlyList<string>> AnalyzeAsync(bool isCoarse, CancellationToken cancellationToken);
}

/// <summary>Tests another major version, without changing the server.</summary>
internal interface IVersionTrials
{
    Task<UpgradeSurvey> SurveyAsync(CancellationToken cancellationToken);

    /// <summary>Tests this node's programs of that version with its configuration.</summary>
    /// <param name="survey">What the data requires; null to test only the programs and the configuration.</param>
    /// <param name="managed">The cluster's settings; null if it manages none.</param>
    Task<VersionTrial> TryAsync(int version, UpgradeSurvey? survey, ManagedFiles? managed, CancellationToken cancellationToken);

    /// <summary>Upgrades a temporary copy of the primary.</summary>
    Task<RehearsalResult> RehearseAsync(RehearsalOrder order, CancellationToken cancellationToken);

    /// <summary>Sets the time after which the server of a rehearsal is removed. With zero, it is removed before the call returns.</summary>
    Task KeepRehearsalAsync(string id, TimeSpan length);

    /// <summary>Removes the rehearsal of an agent that was killed.</summary>
    Task RemoveLeftoversAsync();
}
