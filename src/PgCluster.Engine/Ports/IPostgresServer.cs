namespace PgCluster.Engine.Ports;

/// <summary>
/// The local PostgreSQL server, as one interface per area of work. All of them throw <see cref="PgClusterException"/> with
/// <see cref="Reason.PostgresUnavailable"/>, or <see cref="OperationCanceledException"/> on cancellation.
/// </summary>
internal partial interface IPostgresServer : IAsyncDisposable
{
    IServerProcess Process { get; }

    IServerQueries Queries { get; }

    IServerReplication Replication { get; }

    IServerSettings Settings { get; }

    IStandbySource StandbySource { get; }

    IServerSetup Setup { get; }

    IReplicationSlots Slots { get; }

    IServerInspection Inspection { get; }

    /// <summary>Probes the process, the data directory and, if it responds, the server. Does not throw for a server that is down.</summary>
    Task<PostgresStatus> ProbeAsync(CancellationToken cancellationToken);
}
