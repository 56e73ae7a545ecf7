namespace PgCluster.Engine.Poolers;

/// <summary>
/// Chooses a driver's timeout for getting a connection at one address. A short one lets a client leave a lost host. But a paused pooler
/// can also delay a connection: a login waits if its pool has had no server connection since the pooler was started or repointed. Npgsql's
/// timeout also limits the wait for its own pool, and the queries that it runs before it returns a connection.
/// </summary>
internal static class ConnectTimeoutRule
{
    /// <summary>The time for a login that does not wait. libpq before version 17 accepts no less.</summary>
    public const int LoginSeconds = 2;

    // With several addresses, Npgsql asks every ten seconds whether the server is a standby. That query gets a second less than this
    // timeout, and is tried twice at each address, so a pause may last 6 s for each address. More would slow the requests after the loss
    // of a host, because Npgsql tries a silent address again for every one.
    private const int NpgsqlListSeconds = 4;

    // Npgsql refuses a longer timeout.
    private const int LongestSeconds = 1024;

    /// <param name="addresses">The number of pooler addresses in the connection string.</param>
    /// <param name="pause">The longest pause of a planned failover.</param>
    public static int SecondsAtPoolers(ClientDriver driver, int addresses, TimeSpan pause)
    {
        // JDBC's timeout does not include the login.
        if (driver == ClientDriver.Jdbc)
        {
            return LoginSeconds;
        }

        // There is no other address to try, so the client outlasts any pause.
        if (addresses == 1)
        {
            return (int)Math.Min(Math.Ceiling(pause.TotalSeconds) + LoginSeconds, LongestSeconds);
        }

        return driver == ClientDriver.Npgsql ? NpgsqlListSeconds : LoginSeconds;
    }
}
