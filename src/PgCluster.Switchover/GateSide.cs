using Microsoft.Extensions.Logging;
using Npgsql;

namespace PgCluster.Switchover;

/// <summary>
/// One of the two databases, as the gate sees it: hands out connections that hold the application's lock, and takes them back.
/// </summary>
internal sealed class GateSide(string name, NpgsqlDataSource source, SwitchoverLimits limits, ILogger logger) : IAsyncDisposable
{
    private const string InFailedTransaction = "25P02";
    private const string UndefinedTable = "42P01";
    private const string Pid = "pg_catalog.pg_backend_pid()";

    /// <summary>Attempts to catch a pooler at giving one session to two clients: a busy one may hide it once.</summary>
    private const int PoolerRounds = 5;

    private readonly string _lock = Invariant($"select pg_catalog.pg_advisory_lock_shared({limits.GlobalLock}), {Pid}");
    private volatile bool _vetted;
    private volatile bool _refused;

    /// <summary>current or next.</summary>
    internal string Name { get; } = name;

    /// <summary>Refuses a pooler that does not keep sessions apart; asks once.</summary>
    internal async Task EnsureSessionsAsync(CancellationToken cancellationToken)
    {
        if (!_vetted)
        {
            await VetAsync(cancellationToken).ConfigureAwait(false);
        }

        if (_refused)
        {
            throw Refusal();
        }
    }

    /// <summary>A connection under the lock; null when this database says that the other one is in charge.</summary>
    internal async Task<NpgsqlConnection?> TryTakeAsync(CancellationToken cancellationToken)
    {
        await EnsureSessionsAsync(cancellationToken).ConfigureAwait(false);
        var connection = await source.OpenConnectionAsync(cancellationToken).ConfigureAwait(false);
        var taken = false;
        try
        {
            taken = await LockAndLookAsync(connection, cancellationToken).ConfigureAwait(false) != SwitchoverPointer.UseNextDb;
        }
        finally
        {
            if (!taken)
            {
                await ReturnAsync(connection).ConfigureAwait(false);
            }
        }

        return taken ? connection : null;
    }

    /// <summary>
    /// Releases the lock and gives the connection back. The pool would do so too, but not before the next one uses it: the world could
    /// never be stopped.
    /// </summary>
    internal async Task ReturnAsync(NpgsqlConnection connection)
    {
        try
        {
            if (connection.State == System.Data.ConnectionState.Open)
            {
                await UnlockAsync(connection).ConfigureAwait(false);
            }
        }
        catch (Exception exception) when (exception is NpgsqlException or InvalidOperationException or TimeoutException)
        {
            // A command still running, or a broken line: after this the connection is closed when it comes back, which ends its session and
            // its locks.
            GateLog.NotReleased(logger, Name, exception);
            Forget();
        }
        finally
        {
            await connection.DisposeAsync().ConfigureAwait(false);
        }
    }

    /// <summary>Closes idle connections, and those in use when they come back.</summary>
    internal void Forget() => source.Clear();

    public ValueTask DisposeAsync() => source.DisposeAsync();

    private async Task<SwitchoverPointer> LockAndLookAsync(NpgsqlConnection connection, CancellationToken cancellationToken)
    {
        // Barriers make these two transactions: in one, under repeatable read by default, the second would see what was before the wait for
        // the lock, and write to a database that was left meanwhile.
        var batch = new NpgsqlBatch(connection) { EnableErrorBarriers = true, Timeout = 0 };
        await using var batchGuard = batch.ConfigureAwait(false);
        batch.BatchCommands.Add(new NpgsqlBatchCommand(_lock));
        batch.BatchCommands.Add(new NpgsqlBatchCommand($"select current_state, {Pid} from {SwitchoverObjects.Schema}.state"));
        try
        {
            var reader = await batch.ExecuteReaderAsync(cancellationToken).ConfigureAwait(false);
            await using (reader.ConfigureAwait(false))
            {
                await reader.ReadAsync(cancellationToken).ConfigureAwait(false);
                var locked = reader.GetInt32(1);
                await reader.NextResultAsync(cancellationToken).ConfigureAwait(false);
                if (!await reader.ReadAsync(cancellationToken).ConfigureAwait(false))
                {
                    throw NotPrepared(null);
                }

                RefuseUnless(reader.GetInt32(1) == locked);
                return SwitchoverSql.ToPointer(reader.GetString(0));
            }
        }
        catch (PostgresException exception) when (exception.SqlState == UndefinedTable)
        {
            throw NotPrepared(exception);
        }
    }

    private static async Task UnlockAsync(NpgsqlConnection connection)
    {
        try
        {
            await ExecuteAsync(connection, "select pg_catalog.pg_advisory_unlock_all()").ConfigureAwait(false);
        }
        catch (PostgresException exception) when (exception.SqlState == InFailedTransaction)
        {
            // A transaction that failed and was forgotten takes no other command before its end.
            await ExecuteAsync(connection, "rollback").ConfigureAwait(false);
            await ExecuteAsync(connection, "select pg_catalog.pg_advisory_unlock_all()").ConfigureAwait(false);
        }
    }

    private static async Task ExecuteAsync(NpgsqlConnection connection, string sql)
    {
        var command = new NpgsqlCommand(sql, connection) { CommandTimeout = 5 };
        await using var commandGuard = command.ConfigureAwait(false);
        await command.ExecuteNonQueryAsync(CancellationToken.None).ConfigureAwait(false);
    }

    /// <summary>
    /// Behind a pooler in transaction mode a session's lock stays with whatever server connection took it. A pooler shows in that it
    /// answers a login with a process id of its own; its mode, in that two clients get to see the same session.
    /// </summary>
    private async Task VetAsync(CancellationToken cancellationToken)
    {
        var first = await source.OpenConnectionAsync(cancellationToken).ConfigureAwait(false);
        await using (first.ConfigureAwait(false))
        {
            if (first.ProcessID != await SessionOfAsync(first, cancellationToken).ConfigureAwait(false))
            {
                var second = await source.OpenConnectionAsync(cancellationToken).ConfigureAwait(false);
                await using (second.ConfigureAwait(false))
                {
                    for (var round = 0; round < PoolerRounds; round++)
                    {
                        var before = await SessionOfAsync(first, cancellationToken).ConfigureAwait(false);
                        var transaction = await second.BeginTransactionAsync(cancellationToken).ConfigureAwait(false);
                        await using (transaction.ConfigureAwait(false))
                        {
                            var other = await SessionOfAsync(second, cancellationToken).ConfigureAwait(false);
                            var after = await SessionOfAsync(first, cancellationToken).ConfigureAwait(false);
                            RefuseUnless(other != before && after == before);
                        }
                    }
                }
            }
        }

        _vetted = true;
    }

    private static async Task<int> SessionOfAsync(NpgsqlConnection connection, CancellationToken cancellationToken)
    {
        var command = new NpgsqlCommand($"select {Pid}", connection);
        await using var commandGuard = command.ConfigureAwait(false);
        return (int)(await command.ExecuteScalarAsync(cancellationToken).ConfigureAwait(false))!;
    }

    private void RefuseUnless(bool ok)
    {
        if (!ok)
        {
            _refused = true;
            throw Refusal();
        }
    }

    private PgClusterException Refusal() => new(
        Reason.InvalidConfiguration,
        $"the {Name} database is reached through a pooler in transaction or statement mode, which does not keep session advisory locks"
        + " -- connect directly, or use session pooling");

    private PgClusterException NotPrepared(Exception? cause) => new(
        Reason.InvalidConfiguration,
        $"the {Name} database is not prepared for a move: it has no row in {SwitchoverObjects.Schema}.state -- run New-PgSwitchover",
        cause);
}

/// <summary>What the gate logs; events 4020 to 4029.</summary>
internal static partial class GateLog
{
    [LoggerMessage(4020, LogLevel.Information, "The application now uses the {Side} database, {Database}")]
    internal static partial void Moved(ILogger logger, string side, string database);

    [LoggerMessage(4021, LogLevel.Warning, "Closing a connection to the {Side} database, because it could not release its locks")]
    internal static partial void NotReleased(ILogger logger, string side, Exception exception);
}
