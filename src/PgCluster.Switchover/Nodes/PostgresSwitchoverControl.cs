using Npgsql;

namespace PgCluster.Engine.Switchover;

/// <summary>The row of the current database, for an operator.</summary>
/// <param name="source">The current database, directly or through a pooler in session mode; the caller disposes it.</param>
/// <param name="limits">Limits of the guards.</param>
internal sealed class PostgresSwitchoverControl(NpgsqlDataSource source, SwitchoverLimits limits) : ISwitchoverControl
{
    private readonly SwitchoverGuards _guards = new SwitchoverGuards(limits);

    public async Task<SwitchoverPointer> ReadPointerAsync(CancellationToken cancellationToken)
    {
        var connection = await source.OpenConnectionAsync(cancellationToken).ConfigureAwait(false);
        await using var connectionGuard = connection.ConfigureAwait(false);
        var row = await SwitchoverObjects.ReadAsync(connection, cancellationToken).ConfigureAwait(false);
        return row?.Pointer ?? throw new PgClusterException(
            Reason.InvalidConfiguration, SwitchoverSql.NotPrepared);
    }

    public async Task EndRunAsync(CancellationToken cancellationToken)
    {
        var connection = await source.OpenConnectionAsync(cancellationToken).ConfigureAwait(false);
        await using var connectionGuard = connection.ConfigureAwait(false);
        try
        {
            await _guards.HoldAsync(connection, SwitchoverGuard.SessionWaiting, cancellationToken).ConfigureAwait(false);
            await Sql.ExecuteAsync(
                connection,
                "update pgcluster_switchover.state set current_state = 'idle', changed_at = now() where current_state = 'in_progress'",
                cancellationToken)
                .ConfigureAwait(false);
        }
        finally
        {
            await ReleaseAsync(connection).ConfigureAwait(false);
        }
    }

    /// <summary>A pooled connection keeps its session, and with it the locks, until somebody uses it again.</summary>
    private async Task ReleaseAsync(NpgsqlConnection connection)
    {
        try
        {
            await Sql.ExecuteAsync(connection, "select pg_advisory_unlock_all()", CancellationToken.None).ConfigureAwait(false);
        }
        catch (NpgsqlException)
        {
            // The locks end with the session.
        }

        // It is closed when it comes back to the pool, and the guard's time limits end with it.
        source.Clear();
    }
}
