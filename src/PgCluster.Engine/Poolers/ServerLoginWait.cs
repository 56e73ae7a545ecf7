namespace PgCluster.Engine.Poolers;

/// <summary>
/// Delays a reload while PgBouncer is opening a server connection. With TLS, PgBouncer before 1.24 aborts that connection, counts it as a
/// failed login, and rejects the clients of the pool until its next attempt.
/// </summary>
internal static class ServerLoginWait
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(5);

    // A login can begin between the last poll and the reload. That is likely only while a pool grows, one login after another.
    private static readonly TimeSpan QuietPeriod = TimeSpan.FromMilliseconds(250);

    /// <summary>Waits until the pools have stopped opening server connections. Pools without any connection cause no wait.</summary>
    /// <param name="limit">The time after which the reload must not wait any longer.</param>
    public static async Task RunAsync(IPoolerConsole console, TimeSpan limit, TimeProvider time, CancellationToken cancellationToken)
    {
        var began = time.GetTimestamp();
        var quietSince = began;
        var known = int.MaxValue;
        await time.WaitWhileAsync(MustWaitAsync, PollInterval, cancellationToken);

        async Task<bool> MustWaitAsync()
        {
            // A connection that is being opened is in use, but is not linked to a client. A quick login shows only in the count.
            var servers = await console.ShowServersAsync(cancellationToken);
            if (servers.Count > known || servers.Any(server => server is { InUse: true, Client: "" }))
            {
                quietSince = time.GetTimestamp();
            }

            known = servers.Count;
            return servers.Count > 0 && time.GetElapsedTime(quietSince) < QuietPeriod && time.GetElapsedTime(began) < limit;
        }
    }
}
