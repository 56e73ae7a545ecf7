using PgCluster.Engine.Access;

namespace PgCluster.Engine.Ports;

/// <summary>Queries servers directly by SQL, without their agents.</summary>
internal interface IServerProbe : IAsyncDisposable
{
    /// <summary>
    /// Checks whether a server accepts writes. The result's times are zero. Errors are returned in the result, not thrown.
    /// </summary>
    /// <exception cref="OperationCanceledException">The token was cancelled.</exception>
    Task<ServerProbeResult> LookAsync(NodeConfig node, TimeSpan budget, CancellationToken cancellationToken);

    /// <summary>Reads the settings that the agent's report does not include.</summary>
    /// <exception cref="PgClusterException">
    /// <see cref="Reason.PostgresUnavailable"/>: the server did not respond in time, or refused the login.
    /// </exception>
    Task<ObservedSettings> ReadSettingsAsync(NodeConfig node, TimeSpan budget, CancellationToken cancellationToken);
}

/// <summary>The settings that are in effect on a server.</summary>
/// <param name="WalLogHints">wal_log_hints.</param>
/// <param name="DataChecksums">data_checksums.</param>
/// <param name="RetrieveRetry">wal_retrieve_retry_interval: how long a standby waits before it tries its upstream again.</param>
internal sealed record ObservedSettings(bool WalLogHints, bool DataChecksums, TimeSpan RetrieveRetry)
{
    /// <summary>max_standby_streaming_delay: how long replay waits for a conflicting query; null for no limit.</summary>
    public TimeSpan? StandbyDelay { get; init; } = TimeSpan.Zero;

    /// <summary>
    /// The recovery targets that are set (recovery_target_time and similar), each with its value and location. A cluster member should have
    /// none.
    /// </summary>
    public IReadOnlyList<string> RecoveryTargets { get; init; } = [];

    /// <summary>full_page_writes, which pg_rewind requires on its source.</summary>
    public bool FullPageWrites { get; init; } = true;

    /// <summary>The privileges that the agents' SQL role lacks, as they would be granted. Empty for a superuser.</summary>
    public IReadOnlyList<string> MissingRights { get; init; } = [];

    /// <summary>The rules of pg_hba.conf; null if the agents' SQL role may not read them.</summary>
    public IReadOnlyList<HbaRule>? Access { get; init; }

    /// <summary>True when pg_rewind can work on it.</summary>
    public bool CanBeRewound => WalLogHints || DataChecksums;
}
