namespace PgCluster.Engine.Features.Delegation;

/// <summary>An agent that runs operations for clients. An operation continues when its client disconnects.</summary>
internal interface IOperationHost
{
    /// <summary>
    /// Starts the operation in the background, unless it has already done so. Returns false, without changing anything, if it cannot run
    /// exactly that plan.
    /// </summary>
    Task<bool> StartAsync(OperationOrder order, CancellationToken cancellationToken);

    /// <summary>Returns when the operation has finished, or after a fraction of a second. Returns null for an unknown operation.</summary>
    /// <param name="id">The id of the plan; null for the operation that is running.</param>
    /// <param name="knownEvents">The number of events that the caller already has.</param>
    Task<OperationStatus?> WatchAsync(string? id, int knownEvents, CancellationToken cancellationToken);

    /// <summary>Cancels the operation as Ctrl+C does. Does nothing for an unknown operation.</summary>
    Task CancelAsync(string id, CancellationToken cancellationToken);
}
