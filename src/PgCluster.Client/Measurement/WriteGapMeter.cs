using PgCluster.Adapters.Measurement;

namespace PgCluster.Client;

/// <summary>
/// Runs test writers on the clients' route. Reports the write gap, the clients' errors, and whether every acknowledged commit exists
/// exactly once.
/// </summary>
internal sealed class WriteGapMeter : IAsyncDisposable
{
    private readonly WriteLoad _load;

    private WriteGapMeter(WriteLoad load) => _load = load;

    /// <summary>
    /// The run's table when it could not be dropped, for example because the route was gone; null otherwise. Known once this is disposed.
    /// </summary>
    public string? LeftBehind => _load.LeftBehind;

    /// <summary>Starts the writers, and returns when each has an acknowledged commit.</summary>
    /// <param name="cancellationToken">Cancels only the start. Started writers continue until they are stopped.</param>
    /// <exception cref="PgClusterException">
    /// <see cref="Reason.InvalidArgument"/>, <see cref="Reason.AccessDenied"/>, or <see cref="Reason.PostgresUnavailable"/> when the route
    /// takes no commit.
    /// </exception>
    public static async Task<WriteGapMeter> StartAsync(WriteGapOptions options, CancellationToken cancellationToken) =>
        new(await WriteLoad.StartAsync(options, TimeProvider.System, cancellationToken));

    /// <summary>Waits for the commits in flight, reads every row back and reports. Call it once.</summary>
    /// <exception cref="PgClusterException"><see cref="Reason.PostgresUnavailable"/>: the rows could not be read back.</exception>
    public Task<WriteGapReport> StopAsync(CancellationToken cancellationToken) => _load.StopAsync(cancellationToken);

    /// <summary>Stops any running writers, and drops their table.</summary>
    public ValueTask DisposeAsync() => _load.DisposeAsync();
}
