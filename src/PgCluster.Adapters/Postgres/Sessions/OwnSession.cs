using Npgsql;

namespace PgCluster.Adapters.Postgres;

/// <summary>
/// What the agent's own sessions and programs run with. An administrator sets defaults for applications, by server, database or role, and
/// some of them would keep the agent from seeing or mending its server: a serializable session cannot even read on a standby, and a small
/// statement_timeout ends every checkpoint. Not for connections that may lead through a pooler: PgBouncer refuses options it does not know.
/// </summary>
internal static class OwnSession
{
    private const int IdleSessionTimeout = 14;
    private const int TransactionTimeout = 17;

    /// <summary>
    /// Options of the start-up packet, which go before all defaults. Only what every version knows from 13 on: another name would refuse
    /// the connection.
    /// </summary>
    internal static readonly string Options = string.Join(' ', new[]
    {
        "default_transaction_isolation=read committed",
        "default_transaction_read_only=off",
        "default_transaction_deferrable=off",
        "statement_timeout=0",
        "lock_timeout=0",
        "idle_in_transaction_session_timeout=0",

        // Nobody puts functions of his own in the place of those that are called here, as the superuser.
        "search_path=pg_catalog",
        "role=none",
        "local_preload_libraries=",
        "DateStyle=ISO",
        "IntervalStyle=postgres",
    }.Select(setting => "-c " + setting.Replace(" ", "\\ ", StringComparison.Ordinal)));

    /// <summary>Sets in a session that has just begun what only its version knows.</summary>
    internal static async Task CompleteAsync(NpgsqlConnection connection)
    {
        if (StatementFor(connection.PostgreSqlVersion.Major) is { } sql)
        {
            // The driver passes no token: a server that has frozen meanwhile must not hold this for ever.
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
