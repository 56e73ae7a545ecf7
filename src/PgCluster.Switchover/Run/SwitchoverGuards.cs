using System.Globalization;
using Npgsql;

namespace PgCluster.Switchover;

/// <summary>
/// Guards as SQL: each takes its locks, checks and fails inside one statement of one round trip, by RAISE, which no server setting turns
/// off.
/// </summary>
internal sealed class SwitchoverGuards
{
    /// <summary>SQLSTATE of a guard that met a migration.</summary>
    public const string Migrating = "SW001";

    /// <summary>SQLSTATE of a guard that met another executor.</summary>
    public const string ExecutorBusy = "SW002";

    /// <summary>SQLSTATE of a guard that did not find the state it needs.</summary>
    public const string WrongState = "SW003";

    /// <summary>SQLSTATE of a guard that found the pointer flipped.</summary>
    public const string Stale = "SW004";

    private readonly SwitchoverLimits _limits;

    /// <summary>Makes the guards of a switchover.</summary>
    /// <exception cref="PgClusterException"><see cref="Reason.InvalidConfiguration"/>: limits that do not go together.</exception>
    public SwitchoverGuards(SwitchoverLimits limits)
    {
        limits.Validate();
        _limits = limits;
    }

    /// <summary>The statement, to be put into a batch before what it guards. Those of a transaction belong into an explicit one.</summary>
    public string this[SwitchoverGuard guard] => guard switch
    {
        SwitchoverGuard.InProgress => Block(
            _limits.GuardLockTimeout, _limits.GuardIdleTimeout, isLocal: true,
            Try("pg_try_advisory_xact_lock_shared", _limits.MigrationLock, Migrating, "a schema migration is running"),
            Try("pg_try_advisory_xact_lock", _limits.ExecutorLock, ExecutorBusy, "another client is running a move"),
            State("= 'in_progress'")),
        SwitchoverGuard.StopTheWorld => Block(
            _limits.LockTimeout, _limits.IdleInTransactionTimeout, isLocal: true,
            Try("pg_try_advisory_xact_lock_shared", _limits.MigrationLock, Migrating, "a schema migration is running"),
            Wait("pg_advisory_xact_lock", _limits.GlobalLock),
            State("= 'in_progress'")),
        SwitchoverGuard.Session => Block(
            _limits.GuardLockTimeout, _limits.GuardIdleTimeout, isLocal: false,
            Try("pg_try_advisory_lock_shared", _limits.MigrationLock, Migrating, "a schema migration is running"),
            Try("pg_try_advisory_lock", _limits.ExecutorLock, ExecutorBusy, "another client is running a move"),
            State("<> 'use_next_db'")),
        _ => Block(
            _limits.GuardLockTimeout, _limits.GuardIdleTimeout, isLocal: false,
            Try("pg_try_advisory_lock_shared", _limits.MigrationLock, Migrating, "a schema migration is running"),
            Wait("pg_advisory_lock", _limits.ExecutorLock),
            State("<> 'use_next_db'")),
    };

    /// <summary>Runs a guard on its own.</summary>
    /// <exception cref="PgClusterException">As <see cref="Explain"/> has it.</exception>
    public async Task HoldAsync(NpgsqlConnection connection, SwitchoverGuard guard, CancellationToken cancellationToken)
    {
        // The guard's own lock_timeout bounds it; the driver's would cut it short.
        var command = new NpgsqlCommand(this[guard], connection) { CommandTimeout = 0 };
        await using var commandGuard = command.ConfigureAwait(false);
        try
        {
            await command.ExecuteNonQueryAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (PostgresException exception) when (Explain(exception) is { } known)
        {
            throw known;
        }
    }

    /// <summary>
    /// What a guard's failure means: <see cref="Reason.LockHeld"/> for a migration or another executor, <see cref="Reason.StaleDatabase"/>
    /// or <see cref="Reason.SwitchoverNotReady"/> for the state, <see cref="Reason.BlockedBySessions"/> for a lock that did not come in
    /// time (55P03), <see cref="Reason.InvalidConfiguration"/> for a database without the objects; null when it is another error.
    /// </summary>
    public static PgClusterException? Explain(PostgresException exception) => exception.SqlState switch
    {
        Migrating or ExecutorBusy => new(Reason.LockHeld, $"the database move cannot continue: {exception.MessageText}", exception),
        WrongState => new(Reason.SwitchoverNotReady, $"the database move cannot continue: {exception.MessageText}", exception),
        Stale => new(Reason.StaleDatabase, $"the database move cannot continue: {exception.MessageText}", exception),
        SwitchoverSql.LockNotAvailable => new(
            Reason.BlockedBySessions,
            "the database move cannot continue: other sessions did not release their locks within the lock timeout", exception),
        SwitchoverSql.UndefinedTable => new(Reason.InvalidConfiguration, SwitchoverSql.NotPrepared, exception),
        _ => null,
    };

    private static string Block(TimeSpan lockTimeout, TimeSpan idleTimeout, bool isLocal, params ReadOnlySpan<string> checks) =>
        string.Create(
            CultureInfo.InvariantCulture,
        $"""
        do $guard$
        declare found text;
        begin
          perform set_config('lock_timeout', '{Milliseconds(lockTimeout)}', {(isLocal ? "true" : "false")});
          perform set_config('idle_in_transaction_session_timeout', '{Milliseconds(idleTimeout)}', {(isLocal ? "true" : "false")});
        {string.Join('\n', checks)}
        end $guard$
        """);

    private static string Try(string function, long number, string sqlState, string message) => Invariant(
        $"  if not {function}({number}) then raise exception using errcode = '{sqlState}', message = '{message}'; end if;");

    private static string Wait(string function, long number) => Invariant($"  perform {function}({number});");

    private static string State(string condition) => $"""
          select current_state into found from {SwitchoverSql.Schema}.state;
          if found is null or not found {condition} then
            raise exception using
              errcode = case when found = 'use_next_db' then '{Stale}' else '{WrongState}' end,
              message = 'the state of the move is ' || coalesce(found, 'missing');
          end if;
        """;

    private static long Milliseconds(TimeSpan time) => (long)Math.Ceiling(time.TotalMilliseconds);
}

/// <summary>What has to hold before a step of a switchover may touch anything.</summary>
internal enum SwitchoverGuard
{
    /// <summary>
    /// For a transaction on the current database during a run: nobody migrates or executes elsewhere, the state is in_progress.
    /// </summary>
    InProgress = 0,

    /// <summary>
    /// Stops the world, after <see cref="InProgress"/>: waits for the application's connections, then looks at the state again.
    /// </summary>
    StopTheWorld,

    /// <summary>For a session that begins to execute: nobody migrates or executes, the state is not use_next_db.</summary>
    Session,

    /// <summary>As <see cref="Session"/>, but waits until nobody executes.</summary>
    SessionWaiting,
}
