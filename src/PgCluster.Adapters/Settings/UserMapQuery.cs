using Npgsql;
using PgCluster.Adapters.Postgres;
using PgCluster.Engine.Access;

namespace PgCluster.Adapters.Settings;

/// <summary>Asks a server whether it accepts user name maps. One invalid line makes it ignore the whole file.</summary>
internal static class UserMapQuery
{
    // The view exists from PostgreSQL 15 on. A failed query would add an error to the server's log.
    private const string MayReadSql = """
        SELECT coalesce(has_table_privilege(to_regclass('pg_catalog.pg_ident_file_mappings'), 'SELECT')
          AND has_function_privilege(to_regprocedure('pg_catalog.pg_ident_file_mappings()'), 'EXECUTE'), false)::text
        """;

    private const string FileErrorSql =
        "SELECT format('line %s: %s', line_number, error) FROM pg_ident_file_mappings WHERE error IS NOT NULL LIMIT 1";

    // PostgreSQL compiles the regular expressions of pg_ident.conf with the flags of this operator, and with this collation.
    private const string PatternSql = """SELECT '' ~ ($1 COLLATE "C")""";

    /// <summary>The first error in the server's pg_ident.conf; null for none.</summary>
    /// <param name="lines">The lines of that file. Without the view, only their regular expressions are checked.</param>
    internal static async Task<string?> FindFileErrorAsync(
        NpgsqlConnection connection, IEnumerable<string> lines, CancellationToken cancellationToken)
    {
        try
        {
            if (await PostgresConnection.ScalarAsync(connection, MayReadSql, cancellationToken) == "true")
            {
                return await PostgresConnection.ScalarAsync(connection, FileErrorSql, cancellationToken);
            }

            return await FindInvalidPatternAsync(connection, lines, cancellationToken);
        }
        catch (PostgresException e)
        {
            // For example, the server cannot open the file.
            return e.MessageText;
        }
    }

    /// <summary>Describes the first line with an invalid regular expression; null if there is none. It works in every version.</summary>
    internal static async Task<string?> FindInvalidPatternAsync(
        NpgsqlConnection connection, IEnumerable<string> lines, CancellationToken cancellationToken)
    {
        using var cancellation = QueryCancellation.Relay(cancellationToken, out var token);
        foreach (var line in lines.Select(UserMapLine.Parse))
        {
            foreach (var pattern in new[] { line.SystemPattern, line.DatabasePattern }.OfType<string>())
            {
                await using var command = new NpgsqlCommand(PatternSql, connection);
                command.Parameters.Add(new NpgsqlParameter<string> { TypedValue = pattern });
                try
                {
                    await command.ExecuteScalarAsync(token);
                }
                catch (PostgresException e) when (e.SqlState == PostgresErrorCodes.InvalidRegularExpression)
                {
                    return $"the user name map '{line.Text}' has an {e.MessageText}";
                }
            }
        }

        return null;
    }
}
