using PgCluster.Engine.Access;

namespace PgCluster.Engine.Ports;

/// <summary>A server on another host, through SQL alone. Methods throw <see cref="Reason.PostgresUnavailable"/>.</summary>
internal interface IRemoteServer : IAsyncDisposable
{
    IServerQueries Queries { get; }

    /// <summary>The status of the running server, without the facts that only its host has.</summary>
    Task<PostgresStatus> ProbeAsync(CancellationToken cancellationToken);

    /// <summary>See <see cref="IServerInspection.TryServingAsync"/>.</summary>
    Task<ServingSurvey> TryServingAsync(TrialScope scope, CancellationToken cancellationToken);

    /// <inheritdoc cref="IServerInspection.GetUnloggedTablesAsync"/>
    Task<UnloggedTables> GetUnloggedTablesAsync(CancellationToken cancellationToken);

    /// <summary>Finds the errors that the server reports for its configuration files.</summary>
    Task<NodeInspection> InspectAsync(CancellationToken cancellationToken);
}
