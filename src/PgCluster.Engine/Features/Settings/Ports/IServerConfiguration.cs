using PgCluster.Engine.Access;

namespace PgCluster.Engine.Features.Settings;

/// <summary>The files in which the agent keeps the cluster's settings and pg_hba.conf rules for the local server.</summary>
internal interface IServerConfiguration
{
    /// <summary>
    /// The content that <see cref="ApplyAsync"/> and every start write; null to leave the files alone. Setting it does no I/O.
    /// </summary>
    ManagedFiles? Desired { get; set; }

    /// <summary>Writes the files that do not have the desired content, and reloads a running server.</summary>
    Task<SettingsStatus> ApplyAsync(CancellationToken cancellationToken);

    /// <summary>Reads the running server's configuration in a new session, which also shows that a login is possible.</summary>
    /// <param name="hosts">The hosts to resolve, in addition to those in pg_hba.conf.</param>
    Task<NodeConfiguration> ReadAsync(IReadOnlyList<string> hosts, CancellationToken cancellationToken);

    /// <summary>Starts a temporary server with the node's configuration and these files, and logs in.</summary>
    Task<SettingsTrial> TryAsync(ManagedFiles files, CancellationToken cancellationToken);

    Task<StandbyLimitFacts> ReadLimitsAsync(CancellationToken cancellationToken);

    /// <summary>ALTER SYSTEM RESET for a server that is down. Returns the settings that postgresql.auto.conf had.</summary>
    Task<IReadOnlyList<string>> ResetAlteredAsync(IReadOnlyList<string> names, bool dryRun, CancellationToken cancellationToken);

    /// <summary>Reads who may log in to the primary.</summary>
    Task<ServerLogins> ReadLoginsAsync(IReadOnlyList<string> excludedRoles, CancellationToken cancellationToken);
}
