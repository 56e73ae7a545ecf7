using PgCluster.Engine.Rules;

namespace PgCluster.Engine.Ports;

/// <summary>Statements that the agent runs for operations.</summary>
internal interface IServerQueries
{
    /// <summary>CHECKPOINT.</summary>
    Task CheckpointAsync(CancellationToken cancellationToken);

    /// <summary>
    /// The pointer that a switchover keeps in <paramref name="database"/> (pgcluster_switchover.state), read within the connection's
    /// budget; null when there is none, or no such database.
    /// </summary>
    Task<SourcePointer?> ReadPointerAsync(string database, CancellationToken cancellationToken);

    /// <summary>Whether a server of another cluster is a primary, asked with this node's role and password file.</summary>
    /// <exception cref="PgClusterException"><see cref="Reason.PostgresUnavailable"/>: it does not say.</exception>
    Task<bool> IsPrimaryAsync(string host, int port, CancellationToken cancellationToken);

    /// <summary>Client sessions with an open transaction older than <paramref name="olderThan"/>, oldest first.</summary>
    Task<IReadOnlyList<PauseBlocker>> GetOpenTransactionsAsync(TimeSpan olderThan, CancellationToken cancellationToken);

    /// <summary>Every session of a client, the agent's and the watchers' own left out, oldest first.</summary>
    Task<IReadOnlyList<ClientSession>> GetSessionsAsync(CancellationToken cancellationToken);

    /// <summary>Terminates these sessions (pg_terminate_backend). Returns how many were there.</summary>
    Task<int> TerminateSessionsAsync(IReadOnlyList<int> pids, CancellationToken cancellationToken);
}
