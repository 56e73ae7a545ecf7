using PgCluster.Engine.Configuration;
using PgCluster.Engine.Rules;

namespace PgCluster.Engine.Ports;

/// <summary>Asks servers themselves, by SQL and not through their agents.</summary>
internal interface IServerProbe : IAsyncDisposable
{
    /// <summary>Whether a server accepts writes. Its times are zero; what goes wrong is in the look, never thrown.</summary>
    /// <exception cref="OperationCanceledException">The token ended it.</exception>
    Task<ServerLook> LookAsync(NodeConfig node, TimeSpan budget, CancellationToken cancellationToken);

    /// <summary>Settings of a server that its agent does not tell.</summary>
    /// <exception cref="PgClusterException">
    /// <see cref="Reason.PostgresUnavailable"/>: it does not answer in time, or does not let this caller in.
    /// </exception>
    Task<ObservedSettings> ReadSettingsAsync(NodeConfig node, TimeSpan budget, CancellationToken cancellationToken);
}

/// <summary>Settings of a server, as it has them in force.</summary>
/// <param name="WalLogHints">wal_log_hints.</param>
/// <param name="DataChecksums">data_checksums.</param>
/// <param name="RetrieveRetry">wal_retrieve_retry_interval: how long a standby waits before it tries its upstream again.</param>
internal sealed record ObservedSettings(bool WalLogHints, bool DataChecksums, TimeSpan RetrieveRetry)
{
    /// <summary>max_standby_streaming_delay: how long replay waits for a query that it conflicts with; null for ever.</summary>
    public TimeSpan? StandbyDelay { get; init; } = TimeSpan.Zero;

    /// <summary>
    /// Where a restore was to end (recovery_target_time and the like), each as it is written, and where: nothing for a server of a cluster.
    /// </summary>
    public IReadOnlyList<string> RecoveryTargets { get; init; } = [];

    /// <summary>full_page_writes: pg_rewind copies from no server without it.</summary>
    public bool FullPageWrites { get; init; } = true;

    /// <summary>What the agents' role lacks there, as somebody would grant it; nothing for a superuser.</summary>
    public IReadOnlyList<string> MissingRights { get; init; } = [];

    /// <summary>Its pg_hba.conf; null where the agents' role may not read it.</summary>
    public IReadOnlyList<HbaLine>? Access { get; init; }

    /// <summary>True when pg_rewind can work on it.</summary>
    public bool CanBeRewound => WalLogHints || DataChecksums;
}
