using Npgsql;

namespace PgCluster.Switchover;

/// <summary>
/// Keeps everybody from writing the tables of a database, whatever route and role they come by. First by locks, in one transaction that the
/// server ends by itself when its owner dies or hangs; then, when that transaction flips the pointer, for good by
/// <see cref="RefusalTriggers"/>.
/// </summary>
internal sealed class WriteFence : IFencedSource, IAsyncDisposable
{
    // A superuser's session looks for a cycle of waits after 20 ms, and then gives way; others give way often instead.
    private static readonly TimeSpan FirstPatience = TimeSpan.FromMilliseconds(100);

    // PostgreSQL looks for deadlocks after a second of waiting, and may then end an application's transaction. We let go before.
    private static readonly TimeSpan LongestPatience = TimeSpan.FromMilliseconds(800);

    private readonly NpgsqlConnection _connection;
    private readonly IReadOnlyList<string> _relations;
    private readonly SwitchoverLimits _limits;
    private readonly TimeProvider _time;
    private readonly CancellationTokenSource _lost = new();
    private readonly CancellationTokenSource _over = new();
    private readonly SemaphoreSlim _turn = new(1, 1);
    private Task _alive = Task.CompletedTask;

    private WriteFence(NpgsqlConnection connection, IReadOnlyList<string> relations, SwitchoverLimits limits, TimeProvider time) =>
        (_connection, _relations, _limits, _time) = (connection, relations, limits, time);

    /// <summary>Cancelled when the server has ended the session: writers go on, and nothing may rely on the fence.</summary>
    public CancellationToken Lost => _lost.Token;

    /// <summary>Locks the tables against writes; returns when nobody writes any more.</summary>
    /// <param name="connection">The session that holds the executor's lock, outside a transaction; stays the caller's.</param>
    /// <param name="database">The same database, for cancelling autovacuum.</param>
    /// <param name="relations">The tables and their partitioned parents.</param>
    /// <param name="limits">
    /// How long to wait for writers, and how long the server lets the transaction idle before it ends it and lets them go on.
    /// </param>
    /// <param name="cancellationToken">Ends the wait; nothing stays locked.</param>
    /// <exception cref="PgClusterException">
    /// <see cref="Reason.BlockedBySessions"/>: somebody kept writing; and what <see cref="SwitchoverGuards.Explain"/> has.
    /// </exception>
    public static async Task<WriteFence> AcquireAsync(
        NpgsqlConnection connection, NpgsqlDataSource database, IReadOnlyList<string> relations, SwitchoverLimits limits, TimeProvider time,
        CancellationToken cancellationToken)
    {
        var fence = new WriteFence(connection, relations, limits, time);
        try
        {
            var guards = new SwitchoverGuards(limits);
            await Sql.ExecuteAsync(connection, "BEGIN; SET LOCAL statement_timeout = 0", cancellationToken).ConfigureAwait(false);
            await guards.HoldAsync(connection, SwitchoverGuard.InProgress, cancellationToken).ConfigureAwait(false);
            await guards.HoldAsync(connection, SwitchoverGuard.StopTheWorld, cancellationToken).ConfigureAwait(false);
            await fence.LockTablesAsync(database, cancellationToken).ConfigureAwait(false);
            fence._alive = fence.StayAliveAsync();
            return fence;
        }
        catch
        {
            await fence.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }

    /// <summary>
    /// Makes the refusal permanent and flips the pointer, in the fence's transaction. Nothing is decided before <see cref="CommitAsync"/>.
    /// </summary>
    /// <param name="runId">The run; the pointer flips only for it.</param>
    /// <param name="message">What a refused writer is told.</param>
    /// <param name="last">Runs last in the transaction; throws when the pointer must not be flipped.</param>
    /// <exception cref="PgClusterException"><see cref="Reason.PlanStale"/>: the pointer is not in progress for this run.</exception>
    public async Task FlipAsync(Guid runId, string message, Func<NpgsqlConnection, Task> last, CancellationToken cancellationToken)
    {
        await StandStillAsync().ConfigureAwait(false);
        await EventTriggers.MuteAsync(_connection, cancellationToken).ConfigureAwait(false);
        await RefusalTriggers.RefuseAsync(_connection, _relations, message, cancellationToken).ConfigureAwait(false);
        if (await Sql.ScalarAsync(_connection, "SELECT 1 FROM pgcluster_switchover.state FOR UPDATE SKIP LOCKED", cancellationToken)
            .ConfigureAwait(false) is null)
        {
            // The last look can often name the session.
            await last(_connection).ConfigureAwait(false);
            throw new PgClusterException(
                Reason.SchemaChanged,
                "an open transaction is creating a table on the source, which would not be moved"
                + " -- run Start-PgSwitchover again when that transaction has finished");
        }

        var flip =
            $"UPDATE pgcluster_switchover.state SET current_state = 'use_next_db', changed_at = clock_timestamp() WHERE current_state = "
                + $"'in_progress' AND run_id = '{runId}'";
        if (await Sql.ExecuteAsync(_connection, flip, cancellationToken).ConfigureAwait(false) != 1)
        {
            throw new PgClusterException(
                Reason.PlanStale, "the move was reset while it was running: the source no longer records it as in progress");
        }

        await last(_connection).ConfigureAwait(false);
    }

    /// <summary>
    /// The point of no return. Returns the server's warning when the commit's wait for a synchronous standby was cancelled.
    /// </summary>
    public async Task<string?> CommitAsync(CancellationToken cancellationToken)
    {
        string? warning = null;
        _connection.Notice += (_, e) => warning = e.Notice.InvariantSeverity == "WARNING" ? e.Notice.MessageText : warning;
        await Sql.ExecuteAsync(_connection, "COMMIT", cancellationToken).ConfigureAwait(false);
        return warning;
    }

    public async Task UseAsync(Func<NpgsqlConnection, Task> use)
    {
        await _turn.WaitAsync(CancellationToken.None).ConfigureAwait(false);
        try
        {
            await use(_connection).ConfigureAwait(false);
        }
        finally
        {
            _turn.Release();
        }
    }

    /// <summary>Lets writers go on, unless the pointer was flipped.</summary>
    public async ValueTask DisposeAsync()
    {
        await StandStillAsync().ConfigureAwait(false);
        await TryAsync("ROLLBACK").ConfigureAwait(false);
    }

    /// <summary>False when the session is lost. One that does not answer within the idle timeout has been ended by the server.</summary>
    private async Task<bool> TryAsync(string sql)
    {
        using var limit = new TimeLimit(_limits.IdleInTransactionTimeout, _time, CancellationToken.None);
        try
        {
            await Sql.ExecuteAsync(_connection, sql, limit.Token).ConfigureAwait(false);
            return true;
        }
        catch (Exception e) when (e is NpgsqlException or InvalidOperationException or TimeoutException or OperationCanceledException)
        {
            return false;
        }
    }

    /// <summary>
    /// The server ends a session that says nothing in its transaction, for its owner may be dead: an owner that works elsewhere says that
    /// it lives.
    /// </summary>
    private async Task StayAliveAsync()
    {
        while (!_over.IsCancellationRequested && !_lost.IsCancellationRequested)
        {
            await Task.Delay(_limits.IdleInTransactionTimeout / 3, _time, _over.Token)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await UseAsync(async _ =>
            {
                if (!_over.IsCancellationRequested && !await TryAsync("SELECT").ConfigureAwait(false))
                {
                    await _lost.CancelAsync().ConfigureAwait(false);
                }
            }).ConfigureAwait(false);
        }
    }

    private async Task StandStillAsync()
    {
        await _over.CancelAsync().ConfigureAwait(false);
        await _alive.ConfigureAwait(false);
    }

    private async Task LockTablesAsync(NpgsqlDataSource database, CancellationToken cancellationToken)
    {
        if (_relations.Count == 0)
        {
            return;
        }

        var patience = FirstPatience;
        await Sql.ExecuteAsync(_connection, "SAVEPOINT quick", cancellationToken).ConfigureAwait(false);
        try
        {
            await Sql.ExecuteAsync(_connection, "SET LOCAL deadlock_timeout = '20ms'", cancellationToken).ConfigureAwait(false);
            patience = LongestPatience;
        }
        catch (PostgresException e) when (e.SqlState == PostgresErrorCodes.InsufficientPrivilege)
        {
            await Sql.ExecuteAsync(_connection, "ROLLBACK TO SAVEPOINT quick", cancellationToken).ConfigureAwait(false);
        }

        var began = _time.GetTimestamp();
        var lockAll = $"LOCK TABLE {string.Join(", ", _relations.Select(r => $"ONLY {r}"))} IN SHARE ROW EXCLUSIVE MODE";
        for (; ; patience = TimeSpan.FromTicks(Math.Min(patience.Ticks * 2, LongestPatience.Ticks)))
        {
            try
            {
                await Sql.ExecuteAsync(
                    _connection,
                    Invariant($"SAVEPOINT fence; SET LOCAL lock_timeout = {patience.TotalMilliseconds:0}; {lockAll}"),
                    cancellationToken).ConfigureAwait(false);
                return;
            }
            catch (PostgresException e) when (TableLocks.IsBlocked(e) && _time.GetElapsedTime(began) < _limits.LockTimeout)
            {
                // Gives back what it had got, so that writers who wait for it finish.
                await Sql.ExecuteAsync(_connection, "ROLLBACK TO SAVEPOINT fence", cancellationToken).ConfigureAwait(false);
                await Sql.OnAsync(
                    database, other => TableLocks.CancelAutovacuumAsync(other, _relations, cancellationToken), cancellationToken)
                    .ConfigureAwait(false);
            }
            catch (PostgresException e) when (TableLocks.IsBlocked(e))
            {
                throw new PgClusterException(
                    Reason.BlockedBySessions,
                    Invariant($"could not lock the tables against writes within {_limits.LockTimeout.TotalSeconds:0.###} s"), e);
            }
        }
    }
}

/// <summary>The session that keeps writers from the source's tables.</summary>
internal interface IFencedSource
{
    /// <summary>
    /// Lets the session be used within its transaction. It is the one that can read the tables while a TRUNCATE waits for them, for which
    /// every other session would have to queue.
    /// </summary>
    /// <param name="use">What to do with it; leaves the transaction open.</param>
    /// <exception cref="InvalidOperationException">The tables are not locked.</exception>
    Task UseAsync(Func<NpgsqlConnection, Task> use);
}
