using Npgsql;

namespace PgCluster.Switchover;

/// <summary>
/// Lets a superuser's session read the application's tables with the privileges of their <see cref="CodeOwner"/>.
/// </summary>
/// <remarks>
/// A temporary view binds the query to the objects that its names have now, and gives the role access to these rows only, without row-level
/// security. A SECURITY DEFINER function of that role reads the view: in it, unlike after SET ROLE, no code can return to the session's
/// role. A rollback to a savepoint then removes whatever that code has set or created, and releases the locks.
/// </remarks>
internal static class OwnerReader
{
    private const string View = "pg_temp.pgcluster_read";
    private const string Function = "pg_temp.pgcluster_read()";
    private const string Begin = "SAVEPOINT pgcluster_read";

    // Whether a superuser's read can be protected. The query returns one of three words:
    //   possible     the transaction can create the temporary objects that the protection needs
    //   impossible   it is read-only, and an ordinary role owns something in the database
    //   unnecessary  it is read-only, but no ordinary role owns anything
    private const string Possibility = $"""
        SELECT CASE WHEN current_setting('transaction_read_only') = 'off' THEN 'possible'
          WHEN {CodeOwner.AnyInDatabase} THEN 'impossible' ELSE 'unnecessary' END
        """;

    /// <summary>False for a superuser's read-only transaction, as on a standby, in a database with objects of ordinary roles.</summary>
    internal static async Task<bool> IsPossibleAsync(NpgsqlConnection connection, CancellationToken cancellationToken) =>
        !Sql.IsSuperuser(connection)
        || await Sql.ScalarAsync(connection, Possibility, cancellationToken).ConfigureAwait(false) != "impossible";

    /// <summary>Reads the rows of a query.</summary>
    /// <param name="connection">In a transaction. A superuser's must not be read-only.</param>
    /// <param name="query">Has unique column names, and no text that an ordinary role has written.</param>
    /// <param name="read">Receives a query that returns the same rows safely, and runs it.</param>
    internal static Task ReadAsync(
        NpgsqlConnection connection, string query, Func<string, Task> read, CancellationToken cancellationToken) =>
        UseAsync(
            connection, query,
            async (rows, role) =>
            {
                if (role is null)
                {
                    // The rows need no protection, so the session reads them itself.
                    await read($"SELECT * FROM {rows} AS r").ConfigureAwait(false);
                    return;
                }

                await DefineAsync(connection, role, $"SETOF {View}", $"RETURN QUERY TABLE {View}", cancellationToken).ConfigureAwait(false);
                await read($"SELECT * FROM {Function}").ConfigureAwait(false);
            },
            cancellationToken);

    /// <inheritdoc cref="ReadAsync"/>
    internal static async Task<List<T>> QueryAsync<T>(
        NpgsqlConnection connection, string query, Func<NpgsqlDataReader, T> read, CancellationToken cancellationToken)
    {
        List<T> found = [];
        await ReadAsync(
            connection, query, async sql => found = await Sql.QueryAsync(connection, sql, read, cancellationToken).ConfigureAwait(false),
            cancellationToken).ConfigureAwait(false);
        return found;
    }

    /// <summary>Evaluates expressions that the owner has written. Parsing a literal can already run the checks of a domain.</summary>
    /// <param name="rows">A query, as for <see cref="ReadAsync"/>.</param>
    /// <param name="statement">Receives those rows as an item of a FROM clause, and returns the statement to evaluate.</param>
    internal static Task EvaluateAsync(
        NpgsqlConnection connection, string rows, Func<string, string> statement, CancellationToken cancellationToken) =>
        UseAsync(
            connection, rows,
            async (item, role) =>
            {
                var sql = statement(item);
                if (role is not null)
                {
                    await DefineAsync(connection, role, "void", $"EXECUTE {TableName.Literal(sql)}", cancellationToken)
                        .ConfigureAwait(false);
                    sql = $"SELECT FROM {Function}";
                }

                await Sql.ExecuteAsync(connection, $"SET LOCAL transaction_read_only = on; {sql}", cancellationToken).ConfigureAwait(false);
            },
            cancellationToken);

    /// <summary>The statements that create a function which runs as a role. The caller must roll back whatever its call has done.</summary>
    internal static string Definition(string function, string role, string returns, string body) => $"""
        CREATE FUNCTION {function} RETURNS {returns} LANGUAGE plpgsql SECURITY DEFINER AS {TableName.Literal($"BEGIN {body}; END")};
        ALTER FUNCTION {function} OWNER TO {role}
        """;

    // Creates the function that reads the view as the role. work_mem is raised so that the function's result stays in memory, up to the
    // size of one part of the initial copy.
    private static Task<int> DefineAsync(
        NpgsqlConnection connection, string role, string returns, string body, CancellationToken cancellationToken) =>
        Sql.ExecuteAsync(
            connection,
            $"""
            GRANT SELECT ON {View} TO {role}; {Definition(Function, role, returns, body)};
            SET LOCAL work_mem = '96MB'; SET LOCAL transaction_read_only = on
            """,
            cancellationToken);

    /// <summary>Prepares a query for reading, calls the action, and rolls back what the action has done.</summary>
    /// <param name="use">
    /// Gets the rows as an item of a FROM clause, and the role that must read them. The role is null if the session may read them itself.
    /// </param>
    private static async Task UseAsync(
        NpgsqlConnection connection, string query, Func<string, string?, Task> use, CancellationToken cancellationToken)
    {
        if (await BeginAsync(connection, cancellationToken).ConfigureAwait(false))
        {
            // The query would otherwise see the rows that an event trigger writes for this DDL, although they are never committed.
            await Sql.ExecuteAsync(connection, $"{EventTriggers.DisableUntilRollback}; CREATE VIEW {View} AS {query}", cancellationToken)
                .ConfigureAwait(false);
            var role = await CodeOwner.FindAsync(connection, View, cancellationToken).ConfigureAwait(false);
            await use($"(SELECT * FROM {View})", role).ConfigureAwait(false);
        }
        else
        {
            await use($"({query})", null).ConfigureAwait(false);
        }

        await Sql.ExecuteAsync(connection, [$"ROLLBACK TO {Begin}", $"RELEASE {Begin}"], cancellationToken).ConfigureAwait(false);
    }

    /// <summary>
    /// Sets the savepoint. Returns true if the read must use the temporary view, which is so in a superuser's read-write transaction.
    /// </summary>
    private static async Task<bool> BeginAsync(NpgsqlConnection connection, CancellationToken cancellationToken)
    {
        if (!Sql.IsSuperuser(connection))
        {
            await Sql.ExecuteAsync(connection, Begin, cancellationToken).ConfigureAwait(false);
            return false;
        }

        var protection = await Sql.ScalarAsync(connection, $"{Begin}; {Possibility}", cancellationToken).ConfigureAwait(false);
        if (protection == "impossible")
        {
            throw new PgClusterException(
                Reason.PreflightFailed,
                $"{SwitchoverSession.Where(connection)} is read-only, so the code of its tables' owners would run as the superuser "
                + $"{connection.UserName} -- connect to the primary, or as the owner of the tables");
        }

        return protection == "possible";
    }
}
