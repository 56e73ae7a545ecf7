using PgCluster.Adapters.Postgres;

namespace PgCluster.Adapters.Activity;

/// <summary>Replaces the OID in a lock by the name of its relation, which only a session in that database can read.</summary>
internal sealed class LockNames(ServerInstance server)
{
    // The catalog may be locked too, or no connection may be free. The OID then stays.
    private static readonly TimeSpan Timeout = TimeSpan.FromMilliseconds(700);

    public async Task<IReadOnlyList<ServerActivity>> AddToAsync(IReadOnlyList<ServerActivity> sessions, CancellationToken cancellationToken)
    {
        using var limit = new TimeLimit(Timeout, server.Time, cancellationToken);
        Dictionary<(string?, string?), string> named = [];

        // A login would wait behind the lock of a system catalog, and each call would leave one more backend waiting.
        foreach (var waiters in sessions.Where(session => OidOf(session) > 0).GroupBy(session => session.Database)
            .Where(waiters => waiters.Key is not null && waiters.All(session => OidOf(session) >= 16384)))
        {
            await ReadAsync(waiters).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        return [.. sessions.Select(one => one with { Lock = named.GetValueOrDefault((one.Database, one.Lock)) ?? one.Lock })];

        async Task ReadAsync(IGrouping<string?, ServerActivity> waiters)
        {
            await using var sql = new PostgresConnection(server.Options with { Database = waiters.Key! }, server.Time, server.Logger);
            foreach (var waiter in waiters.DistinctBy(session => session.Lock))
            {
                var name = await sql.ScalarAsync($"SELECT '{OidOf(waiter)}'::regclass::text", Timeout, limit.Token);
                named[(waiter.Database, waiter.Lock)] = $"{waiter.Lock![..waiter.Lock!.LastIndexOf(' ')]} {name}";
            }
        }
    }

    private static uint OidOf(ServerActivity session) => uint.TryParse(session.Lock?.Split(' ')[^1], out var oid) ? oid : 0;
}
