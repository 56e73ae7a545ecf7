namespace PgCluster.Engine.Poolers;

/// <summary>
/// Chooses a driver's timeout for getting a connection at one address. A short one lets a client leave a lost host. But a paused pooler
/// can also delay a connection: a login waits if its pool has had no server connection since the pooler was started or repointed.
/// </summary>
internal static class ConnectTimeoutRule
{
    /// <summary>The time for a login that does not wait. libpq before version 17 accepts no less.</summary>
    public const int LoginSeconds = 2;

    // Npgsql refuses a longer timeout.
    private const int LongestSeconds = 1024;

    /// <param name="addresses">The number of pooler addresses in the connection string.</param>
    /// <param name="pause">The longest pause of a planned failover.</param>
    public static int SecondsAtPoolers(ClientDriver driver, int addresses, TimeSpan pause)
    {
        var mustOutlastPause = driver switch
        {
            // With one address, there is no other pooler to try.
            ClientDriver.Libpq => addresses == 1,

            // Its timeout also limits the wait for its own pool, and the queries that it runs before it returns a connection. With several
            // addresses, it runs one every ten seconds to learn whether the server is a standby.
            ClientDriver.Npgsql => true,

            // JDBC's timeout does not include the login.
            _ => false,
        };
        if (!mustOutlastPause)
        {
            return LoginSeconds;
        }

        // The driver fails only after it has waited at every address.
        var seconds = Math.Ceiling((pause.TotalSeconds + LoginSeconds) / addresses);
        return (int)Math.Clamp(seconds, LoginSeconds, LongestSeconds);
    }
}
