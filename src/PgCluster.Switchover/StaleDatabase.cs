using Npgsql;

namespace PgCluster.Switchover;

/// <summary>A check for applications that connect without <see cref="SwitchoverDataSource"/>.</summary>
public static class StaleDatabase
{
    internal const string Message = $"refusing to connect to stale database ({SwitchoverObjects.Schema}.state has use_next_db set)";

    /// <summary>Throws if the application was moved away from this database. A database that was never part of a move passes.</summary>
    /// <exception cref="PgClusterException"><see cref="Reason.StaleDatabase"/>: the database is no longer active.</exception>
    public static async Task EnsureCurrentAsync(NpgsqlDataSource database, CancellationToken cancellationToken)
    {
        var connection = await database.OpenConnectionAsync(cancellationToken).ConfigureAwait(false);
        await using var connectionGuard = connection.ConfigureAwait(false);
        var row = await SwitchoverObjects.ReadAsync(connection, cancellationToken).ConfigureAwait(false);
        if (row is { Pointer: SwitchoverPointer.UseNextDb })
        {
            throw new PgClusterException(Reason.StaleDatabase, Message) { Target = connection.Database };
        }
    }
}
