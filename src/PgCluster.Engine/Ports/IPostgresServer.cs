using PgCluster.Engine.State;

namespace PgCluster.Engine.Ports;

/// <summary>
/// The local PostgreSQL server, as one interface per area of work. All of them throw <see cref="PgClusterException"/> with
/// <see cref="Reason.PostgresUnavailable"/>, or <see cref="OperationCanceledException"/> on cancellation.
/// </summary>
internal interface IPostgresServer : IAsyncDisposable
{
    IServerProcess Process { get; }

    IServerQueries Queries { get; }

    IServerReplication Replication { get; }

    IServerSettings Settings { get; }

    IServerConfiguration Configuration { get; }

    IStandbySource StandbySource { get; }

    IServerSetup Setup { get; }

    IReplicationSlots Slots { get; }

    IServerInspection Inspection { get; }

    IWalArchive Archive { get; }

    IServerUpgrade Upgrade { get; }

    IVersionTrials VersionTrials { get; }

    /// <summary>Probes the process, the data directory and, if it responds, the server. Does not throw for a server that is down.</summary>
    Task<PostgresStatus> ProbeAsync(CancellationToken cancellationToken);
}
