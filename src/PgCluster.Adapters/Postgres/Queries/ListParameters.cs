using Npgsql;

namespace PgCluster.Adapters.Postgres;

/// <summary>
/// Verifies that each list is used as an array. A list is sent without a type, so the server would take it for the one text {"a","b"} in
/// name NOT IN (@list), and the condition would match every row.
/// </summary>
internal static class ListParameters
{
    // The driver prepares through the protocol, so from_sql excludes the user's own prepared statements. The session has the
    // search_path of the database's owner, so every name is qualified.
    private const string ArrayParameters = """
        SELECT t.typcategory OPERATOR(pg_catalog.=) 'A'
        FROM pg_catalog.pg_prepared_statements s, pg_catalog.unnest(s.parameter_types) WITH ORDINALITY p (type, number)
        JOIN pg_catalog.pg_type t ON t.oid OPERATOR(pg_catalog.=) p.type::pg_catalog.oid
        WHERE NOT s.from_sql
        ORDER BY p.number
        """;

    /// <summary>Asks the server for the types that it infers, without running the statement.</summary>
    /// <exception cref="PgClusterException"><see cref="Reason.InvalidArgument"/>.</exception>
    public static async Task VerifyAsync(NpgsqlCommand command, SqlStatement statement, CancellationToken cancellationToken)
    {
        if (!statement.Values.Any(value => value is object?[]))
        {
            return;
        }

        await command.PrepareAsync(cancellationToken);
        var isArray = await ReadTypesAsync(command.Connection!, cancellationToken);
        await command.UnprepareAsync(cancellationToken);
        foreach (var (index, name) in statement.Names.Index())
        {
            if (statement.Values[index] is object?[] && !isArray.ElementAtOrDefault(index))
            {
                throw new PgClusterException(
                    Reason.InvalidArgument,
                    $"{name} is a list, but the SQL uses it as one value; write = ANY({name}) for IN, or <> ALL({name}) for NOT IN")
                {
                    Remedy = $"use {name} as an array, or pass one value",
                };
            }
        }
    }

    private static async Task<List<bool>> ReadTypesAsync(NpgsqlConnection connection, CancellationToken cancellationToken)
    {
        await using var query = new NpgsqlCommand(ArrayParameters, connection);
        await using var reader = await query.ExecuteReaderAsync(cancellationToken);
        List<bool> isArray = [];
        while (await reader.ReadAsync(cancellationToken))
        {
            isArray.Add(reader.GetBoolean(0));
        }

        return isArray;
    }
}
