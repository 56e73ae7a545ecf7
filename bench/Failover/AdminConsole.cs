using PgCluster.Adapters.PgBouncer;

namespace PgCluster.Bench.Failover;

/// <summary>A kept-open connection to PgBouncer's console: the least there can be between a command and its answer.</summary>
internal sealed class AdminConsole(WireConnection connection) : IAsyncDisposable
{
    public static async Task<AdminConsole> OpenAsync(string host, int port, string password, CancellationToken cancellationToken) =>
        new(await WireConnection.OpenAsync(new PgBouncerAddress(host, port), "postgres", password, "pgbouncer", cancellationToken));

    /// <summary>Runs a command; returns when PgBouncer is ready for the next.</summary>
    public async Task RunAsync(string command, CancellationToken cancellationToken)
    {
        if ((await connection.QueryAsync(command, cancellationToken)).Error is { } error)
        {
            throw new InvalidOperationException($"PgBouncer refused {command}", error);
        }
    }

    public ValueTask DisposeAsync() => connection.DisposeAsync();
}
