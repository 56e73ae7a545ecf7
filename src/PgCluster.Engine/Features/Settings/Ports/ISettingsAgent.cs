using PgCluster.Engine.Access;

namespace PgCluster.Engine.Features.Settings;

/// <summary>
/// An agent's part in managing the cluster's settings. Agents take the desired state from etcd.
/// </summary>
internal interface ISettingsAgent
{
    /// <summary>Reads the running server's configuration.</summary>
    Task<NodeConfiguration> ReadAsync(CancellationToken cancellationToken);

    /// <summary>Tests a revision on a temporary server.</summary>
    Task<SettingsTrial> TryAsync(SettingsRevision revision, CancellationToken cancellationToken);

    /// <summary>Returns when the running server has loaded a revision without errors, and accepts a new login.</summary>
    /// <exception cref="PgClusterException"><see cref="Reason.PostgresUnavailable"/>, with the cause.</exception>
    Task<NodeConfiguration> ConfirmAsync(long revision, CancellationToken cancellationToken);

    /// <inheritdoc cref="IServerConfiguration.ResetAlteredAsync"/>
    Task<IReadOnlyList<string>> ResetAlteredAsync(IReadOnlyList<string> names, bool dryRun, CancellationToken cancellationToken);

    /// <summary>Reads who may log in to the primary; null when the result has this <see cref="ServerLogins.Digest"/>.</summary>
    Task<ServerLogins?> ReadLoginsAsync(string knownDigest, CancellationToken cancellationToken);
}
