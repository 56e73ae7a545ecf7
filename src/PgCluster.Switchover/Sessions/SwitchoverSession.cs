using Npgsql;

namespace PgCluster.Switchover;

/// <summary>How the sessions of a switchover read and write.</summary>
internal static class SwitchoverSession
{
    /// <summary>Set to on by sessions that bring rows of the other side: tracking does not log them as changes.</summary>
    internal const string ApplyingSetting = "pgcluster_switchover.applying";

    // Values that name objects (regclass) are written with their schema, whatever path the other side has.
    private const string FullNames = SessionDefaults.UseSystemPath;

    // Keys are kept as text: what is written under one setting must be read under the same.
    private static readonly string[] _exactText =
    [
        "SET LOCAL datestyle = 'ISO, YMD'",
        "SET LOCAL intervalstyle = 'iso_8601'",
        "SET LOCAL timezone = 'UTC'",
        "SET LOCAL extra_float_digits = 3",
        "SET LOCAL bytea_output = 'hex'",
        "SET LOCAL lc_monetary = 'C'",
        "SET LOCAL xmloption = 'content'",
    ];

    // Without statistics on what has just been written the planner might read a whole table to find a few keys in it.
    private static readonly string[] _byIndex =
    [
        "SET LOCAL enable_seqscan = off",
        "SET LOCAL enable_hashjoin = off",
        "SET LOCAL enable_mergejoin = off",
        "SET LOCAL jit = off",
    ];

    /// <summary>Begins a transaction that reads one state of the source.</summary>
    /// <param name="connection">Where.</param>
    /// <param name="snapshot">An exported snapshot to read at; null for its own.</param>
    /// <param name="readOnly">False when it also purges the change log.</param>
    internal static Task BeginReadAsync(
        NpgsqlConnection connection, string? snapshot, bool readOnly, CancellationToken cancellationToken) =>
        Sql.ExecuteAsync(
            connection,
            [
                $"BEGIN ISOLATION LEVEL REPEATABLE READ {(readOnly ? "READ ONLY" : "READ WRITE")}",
                .. snapshot is null ? [] : new[] { $"SET TRANSACTION SNAPSHOT '{snapshot}'" },
                FullNames,
                .. _exactText,
                .. _byIndex.Take(readOnly ? 0 : _byIndex.Length),
            ],
            cancellationToken);

    /// <summary>Begins a transaction for <see cref="OwnerReader"/>, which creates temporary objects, at an exported snapshot.</summary>
    internal static Task BeginCopyAsync(NpgsqlConnection connection, string snapshot, CancellationToken cancellationToken) =>
        Sql.ExecuteAsync(
            connection,
            ["BEGIN ISOLATION LEVEL REPEATABLE READ READ WRITE", $"SET TRANSACTION SNAPSHOT '{snapshot}'", FullNames, .. _exactText],
            cancellationToken);

    /// <summary>Pins, in a transaction that was begun elsewhere, what values look like as text.</summary>
    internal static Task PinAsync(NpgsqlConnection connection, CancellationToken cancellationToken) =>
        Sql.ExecuteAsync(connection, [FullNames, .. _exactText, .. _byIndex], cancellationToken);

    /// <summary>
    /// Begins a transaction that writes rows as they are: no foreign key is checked and no trigger of the application fires.
    /// </summary>
    /// <param name="connection">Where.</param>
    /// <param name="durable">True when its commit must survive a crash of the server.</param>
    /// <exception cref="PgClusterException"><see cref="Reason.PreflightFailed"/>: the role may not.</exception>
    internal static async Task BeginApplyAsync(NpgsqlConnection connection, bool durable, CancellationToken cancellationToken)
    {
        try
        {
            await Sql.ExecuteAsync(
                connection,
                [
                    "BEGIN ISOLATION LEVEL READ COMMITTED READ WRITE",
                    "SET LOCAL session_replication_role = replica",
                    $"SET LOCAL {ApplyingSetting} = 'on'",
                    $"SET LOCAL synchronous_commit = {(durable ? "on" : "off")}",
                    .. _exactText,
                    .. _byIndex.Take(durable ? _byIndex.Length : 0),
                ],
                cancellationToken).ConfigureAwait(false);
        }
        catch (PostgresException e) when (e.SqlState == PostgresErrorCodes.InsufficientPrivilege)
        {
            throw new PgClusterException(
                Reason.PreflightFailed,
                $"role {connection.UserName} may not set session_replication_role in {Where(connection)}"
                + " -- connect as a superuser, or run GRANT SET ON PARAMETER session_replication_role (PostgreSQL 15 and later)",
                e);
        }
    }

    /// <summary>
    /// Reads tables of the application inside of a transaction, and gives their locks back. A session that kept them while it, or another
    /// one of ours, waits behind a TRUNCATE that itself waits for them would cost the application a deadlock, or all of us a wait that the
    /// server does not see.
    /// </summary>
    /// <param name="connection">In a transaction. What <paramref name="read"/> writes there is undone.</param>
    /// <param name="read">Reads.</param>
    internal static async Task LetGoAsync(NpgsqlConnection connection, Func<Task> read, CancellationToken cancellationToken)
    {
        await Sql.ExecuteAsync(connection, "SAVEPOINT pgcluster_read", cancellationToken).ConfigureAwait(false);
        await read().ConfigureAwait(false);
        await Sql.ExecuteAsync(connection, ["ROLLBACK TO SAVEPOINT pgcluster_read", "RELEASE SAVEPOINT pgcluster_read"], cancellationToken)
            .ConfigureAwait(false);
    }

    /// <summary>Host, port and database as they stand in messages.</summary>
    internal static string Where(NpgsqlConnection connection) => $"{connection.Host}:{connection.Port}/{connection.Database}";

    /// <summary>Makes errors of the driver those of the product.</summary>
    /// <param name="what">The activity, in lower case. The message continues with "failed".</param>
    /// <param name="action">Does it.</param>
    internal static async Task<T> GuardAsync<T>(string what, Func<Task<T>> action)
    {
        try
        {
            return await action().ConfigureAwait(false);
        }
        catch (Exception e) when (e is NpgsqlException or TimeoutException)
        {
            throw Failure(what, e);
        }
    }

    /// <summary>The product's error for one of the driver. Classes 22 and 23 are about what a row holds.</summary>
    internal static PgClusterException Failure(string what, Exception cause) =>
        cause is PostgresException { SqlState: ['2', '2' or '3', ..] } data
            ? new(
                Reason.DataRejected,
                $"{what} failed: {data.SqlState} {data.MessageText}"
                + " -- correct the rows on the source, or the constraint or column type that rejects them on the target"
                    + $"\n{data.Detail ?? data.Where}".TrimEnd(),
                cause)
            : new(
                cause is PostgresException { SqlState: PostgresErrorCodes.InsufficientPrivilege }
                    ? Reason.PreflightFailed
                    : Reason.PostgresUnavailable,
                cause is PostgresException server
                    ? Invariant($"{what} failed: {server.SqlState} {server.MessageText}")
                    : $"{what} failed: {DriverError.Describe(cause)}",
                cause);
}
