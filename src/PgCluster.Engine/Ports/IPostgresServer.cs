using PgCluster.Engine.State;

namespace PgCluster.Engine.Ports;

/// <summary>
/// The PostgreSQL server on this host, as one port for each job. Every port throws <see cref="PgClusterException"/> with
/// <see cref="Reason.PostgresUnavailable"/>, or <see cref="OperationCanceledException"/> when the token is cancelled first.
/// </summary>
internal interface IPostgresServer : IAsyncDisposable
{
    IServerProcess Process { get; }

    IServerQueries Queries { get; }

    IServerReplication Replication { get; }

    IServerSettings Settings { get; }

    IStandbySource StandbySource { get; }

    IServerSetup Setup { get; }

    IReplicationSlots Slots { get; }

    IServerInspection Inspection { get; }

    IWalArchive Archive { get; }

    /// <summary>Looks at process, data directory and, when it answers, the server itself. Never throws for a server that is down.</summary>
    Task<PostgresStatus> ProbeAsync(CancellationToken cancellationToken);
}
