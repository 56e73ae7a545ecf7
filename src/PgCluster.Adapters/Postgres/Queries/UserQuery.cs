using System.Globalization;
using System.Net.Sockets;
using Npgsql;
using NpgsqlTypes;

namespace PgCluster.Adapters.Postgres;

/// <summary>Runs a user's statement on a node. The login comes from the request or from libpq's settings, never from the agents'.</summary>
internal static class UserQuery
{
    /// <exception cref="PgClusterException"><see cref="Reason.QueryFailed"/>, <see cref="Reason.PostgresUnavailable"/>.</exception>
    public static async Task RunAsync(NodeConfig node, ClusterConfig cluster, QueryRequest request, CancellationToken cancellationToken)
    {
        var statements = SqlScript.Parse(request.Sql, request.Parameters);
        var config = cluster.Postgres;
        var isLoggedIn = false;
        var line = 0;
        try
        {
            await using var source = new NpgsqlSlimDataSourceBuilder(SettingsFor(node, cluster, request).ConnectionString)
                .EnableTransportSecurity().ConfigureTypeLoading(types => types.EnableTypeLoading(false)).Build();
            await using var connection = await source.OpenConnectionAsync(cancellationToken);
            isLoggedIn = true;
            connection.Notice += (_, e) => request.Notify($"{node.Name}: {e.Notice.MessageText}", e.Notice.InvariantSeverity == "WARNING");
            var rows = new HeldRows(request);
            var isInTransaction = false;
            foreach (var statement in statements)
            {
                line = statement.Line;
                await using (var trial = CommandOf(statement, connection))
                {
                    await ListParameters.VerifyAsync(trial, statement, cancellationToken);
                }

                await using var command = CommandOf(statement, connection);
                var affected = await ReadAsync(command, request, rows, cancellationToken);

                // Rows are held back until their transaction has ended. COMMIT AND CHAIN ends one transaction and opens the next.
                isInTransaction = statement.OpensTransaction || (isInTransaction && !statement.EndsTransaction);
                if (!isInTransaction || statement.EndsTransaction)
                {
                    await rows.ReleaseAsync();
                }

                if (affected >= 0)
                {
                    request.Notify($"{node.Name}: rows affected: {affected}", false);
                }
            }
        }
        catch (Exception e) when (e is NpgsqlException or SocketException or NotSupportedException)
        {
            var isConnectionFailure = e is SocketException or (NpgsqlException { IsTransient: true } and not PostgresException);
            var reason = isConnectionFailure ? Reason.PostgresUnavailable : Reason.QueryFailed;
            var login = config.PasswordFile.Length > 0
                ? $"$env:PGUSER = '{config.User}' and $env:PGPASSFILE = '{config.PasswordFile}'"
                : "PGUSER and PGPASSFILE";
            var hint = !isLoggedIn && request.User is null && ServerProbe.IsRefusal(e) ? $"; pass -Credential, or set {login}" : "";
            var what = line > 1 ? $"the statement at line {line}" : "the query";
            throw new PgClusterException(reason, $"{what} failed on {cluster.Name}/{node.Name}: {DriverError.Describe(e)}{hint}", e)
            {
                Target = node.Name,
                Remedy = isConnectionFailure ? null : RemedyOf(isLoggedIn, e),
            };
        }
    }

    /// <summary>The database of PGDATABASE or PGSERVICE; null if they name none.</summary>
    public static string? FindDefaultDatabase(NodeConfig node) => LibpqUri.Parse(AddressOf(node, ConnectionInfo.Empty).ToString()).Database;

    private static ConnectionInfo AddressOf(NodeConfig node, ConnectionInfo info) =>
        info.With("host", node.Host).With("port", node.Port.ToString(CultureInfo.InvariantCulture));

    private static string RemedyOf(bool isLoggedIn, Exception error)
    {
        if (!isLoggedIn)
        {
            return "correct the database or the login: -Credential, or PGUSER with your password file";
        }

        return error switch
        {
            PostgresException { Hint: { Length: > 0 } hint } => hint,
            PostgresException { SqlState: PostgresErrorCodes.InsufficientPrivilege } => "grant the privilege, or log in as another role",
            PostgresException { SqlState: PostgresErrorCodes.ReadOnlySqlTransaction } => "run the statement on the primary",
            PostgresException { SqlState: PostgresErrorCodes.QueryCanceled } => "allow the statement more time",
            _ => "correct the statement",
        };
    }

    private static NpgsqlCommand CommandOf(SqlStatement statement, NpgsqlConnection connection)
    {
        // Every type has a text form, including those that the driver cannot read.
        var command = new NpgsqlCommand(statement.Text, connection) { AllResultTypesAreUnknown = true };
        command.Parameters.AddRange(ParametersOf(statement));
        return command;
    }

    /// <summary>Returns the number of rows that the statement changed, or -1.</summary>
    private static async Task<int> ReadAsync(
        NpgsqlCommand command, QueryRequest request, HeldRows rows, CancellationToken cancellationToken)
    {
        // The driver cancels only while it waits for the server. Otherwise, closing the reader would complete the statement.
        await using var cancellation = cancellationToken.Register(command.Cancel);
        await using var reader = await command.ExecuteReaderAsync(cancellationToken);
        string[] names = [.. Enumerable.Range(0, reader.FieldCount).Select(reader.GetName)];
        while (await reader.ReadAsync(cancellationToken))
        {
            if (request.WantsRows())
            {
                await rows.AddAsync(names, [.. Enumerable.Range(0, names.Length).Select(ValueOf)]);
            }
        }

        // This waits for the commit, and reports its error.
        await reader.NextResultAsync(cancellationToken);
        return reader.RecordsAffected;

        object? ValueOf(int i) => reader.IsDBNull(i) ? null : SqlValue.Parse(reader.GetDataTypeOID(i), reader.GetString(i));
    }

    /// <summary>
    /// The statement's parameters. Npgsql would split a BEGIN ATOMIC body at its semicolons, but never splits a statement that has a
    /// positional parameter. Such a statement therefore gets a dummy parameter, which the server ignores.
    /// </summary>
    private static NpgsqlParameter[] ParametersOf(SqlStatement statement) =>
        statement.Keywords is ["CREATE", ..] && statement.Keywords.Contains("ATOMIC") && statement.Values.Count == 0
            ? [ToParameter(0)]
            : [.. statement.Values.Select(ToParameter)];

    /// <summary>Strings and arrays have no type, so that the server infers it as for a literal.</summary>
    private static NpgsqlParameter ToParameter(object? value) => value switch
    {
        null or DBNull => new() { Value = DBNull.Value },
        bool or short or int or long or float or double or decimal or Guid or byte[] or TimeSpan or DateOnly => new() { Value = value },
        _ => new() { NpgsqlDbType = NpgsqlDbType.Unknown, Value = SqlValue.Format(value) },
    };

    private static NpgsqlConnectionStringBuilder SettingsFor(NodeConfig node, ClusterConfig config, QueryRequest request)
    {
        var proof = ServerProof.Of(config);
        var environment = LibpqEnvironment.Current;
        var info = AddressOf(node, proof.AddTo(ConnectionInfo.Empty, null))
            .With("user", request.User ?? "")
            .With("password", request.Password ?? "")
            .With("dbname", request.Database ?? config.Postgres.Database);
        var uri = LibpqUri.Parse(info.ToString());
        var settings = uri.ToLoginSettings();
        proof.Apply(info, environment, settings);

        // PGHOSTADDR must not send the statement to another server.
        settings.Host = node.Host;
        settings.Pooling = false;
        settings.CommandTimeout = 0;
        settings.ApplicationName = uri.ApplicationName ?? "pgcluster-query";
        settings.IncludeErrorDetail = true;
        settings.Options += " -c DateStyle=ISO -c IntervalStyle=postgres -c bytea_output=hex -c standard_conforming_strings=on"
            + (request.Timeout is { } timeout ? $" -c statement_timeout={(long)Math.Ceiling(timeout.TotalMilliseconds)}" : "");
        settings.TcpKeepAlive = true;
        return settings;
    }
}
