using Npgsql;

namespace PgCluster.Adapters.Postgres;

/// <summary>The agent's connection to a server.</summary>
/// <param name="tracker">Null for a server on another host.</param>
internal sealed class ServerSql(ServerInstance server, PostmasterTracker? tracker) : IAsyncDisposable
{
    private readonly PostgresConnection _sql = new(
        server.Options, server.Time, server.Logger, isGone: () => tracker is not null && tracker.Find() is null, database: server.Database);

    internal PostgresConnection Connection => _sql;

    /// <summary>Runs a statement within the connection timeout. The driver's exceptions are passed on.</summary>
    internal Task<string?> ScalarAsync(string sql, CancellationToken cancellationToken) =>
        _sql.ScalarAsync(sql, server.Options.ConnectTimeout, cancellationToken);

    internal Task<NpgsqlConnection> OpenAsync(CancellationToken cancellationToken) => _sql.OpenAsync(cancellationToken);

    /// <summary>Closes the pooled connections, whose server is gone.</summary>
    internal void Forget() => _sql.Forget();

    /// <summary>Runs a statement, and reports any failure as <see cref="Reason.PostgresUnavailable"/>.</summary>
    /// <param name="timeout">Null for the connection timeout.</param>
    internal async Task<string?> RunAsync(string sql, CancellationToken cancellationToken, TimeSpan? timeout = null)
    {
        try
        {
            return await _sql.ScalarAsync(sql, timeout ?? server.Options.ConnectTimeout, cancellationToken);
        }
        catch (Exception e) when (e is NpgsqlException or TimeoutException)
        {
            throw server.Unavailable("is not responding", e);
        }
    }

    /// <summary>Null when the server is down or does not answer, or the statement fails.</summary>
    internal async Task<string?> AskIfRunningAsync(string sql, CancellationToken cancellationToken)
    {
        try
        {
            return tracker is not null && tracker.Find() is null
                ? null
                : await _sql.ScalarAsync(sql, server.Options.ConnectTimeout, cancellationToken);
        }
        catch (Exception e) when (e is NpgsqlException or TimeoutException)
        {
            return null;
        }
    }

    /// <summary>Null when the agent's role lacks the privilege.</summary>
    internal async Task<string?> AskIfAllowedAsync(string sql, CancellationToken cancellationToken)
    {
        try
        {
            return await _sql.ScalarAsync(sql, server.Options.ConnectTimeout, cancellationToken);
        }
        catch (PostgresException e) when (e.SqlState == PostgresErrorCodes.InsufficientPrivilege)
        {
            return null;
        }
    }

    public ValueTask DisposeAsync() => _sql.DisposeAsync();
}
