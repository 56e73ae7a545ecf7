using Npgsql;

namespace PgCluster.Adapters.Postgres;

/// <summary>
/// The settings of the agent's sessions and programs. They override server, database and role defaults that would break the agent: a
/// serializable session cannot read on a standby, and a short statement_timeout cancels every CHECKPOINT. Do not use them through a pooler,
/// because PgBouncer rejects unknown options.
/// </summary>
internal static class OwnSession
{
    private const int IdleSessionTimeout = 14;
    private const int TransactionTimeout = 17;

    /// <summary>
    /// The startup options, which override all defaults. Each must exist from version 13 on, or the connection is refused.
    /// </summary>
    internal static readonly string Options = string.Join(' ', new[]
    {
        "default_transaction_isolation=read committed",
        "default_transaction_read_only=off",
        "default_transaction_deferrable=off",
        "statement_timeout=0",
        "lock_timeout=0",
        "idle_in_transaction_session_timeout=0",

        // Prevents users from substituting their own functions for those that the agent calls as a superuser.
        "search_path=pg_catalog",
        "role=none",
        "local_preload_libraries=",
        "DateStyle=ISO",
        "IntervalStyle=postgres",
    }.Select(setting => "-c " + setting.Replace(" ", "\\ ", StringComparison.Ordinal)));

    /// <summary>Applies the version-specific settings to a new session.</summary>
    internal static async Task CompleteAsync(NpgsqlConnection connection)
    {
        if (StatementFor(connection.PostgreSqlVersion.Major) is { } sql)
        {
            // The driver passes no token, so a timeout prevents an endless wait for a frozen server.
            await using (var command = new NpgsqlCommand(sql, connection) { CommandTimeout = Math.Max(1, connection.ConnectionTimeout) })
            {
                await command.ExecuteNonQueryAsync();
            }
        }
    }

    /// <summary>The statement for a server of this major version; null for none.</summary>
    internal static string? StatementFor(int major) => major switch
    {
        >= TransactionTimeout => "SET idle_session_timeout = 0; SET transaction_timeout = 0",
        >= IdleSessionTimeout => "SET idle_session_timeout = 0",
        _ => null,
    };
}
