using System.Globalization;
using PgCluster.Engine.Configuration;

namespace PgCluster.Engine.Operations;

/// <summary>
/// What in PgBouncer's own configuration makes clients of a failover see errors, or wait longer than they have to. Its defaults are not
/// made for servers that change places.
/// </summary>
internal static class PoolerCheckup
{
    /// <summary>How long a pooler may leave a server alone that it could not reach.</summary>
    private const double LongestLoginRetry = 1;

    public static IEnumerable<PreflightCheck> Run(CheckupFacts facts)
    {
        var poolers = facts.View.Poolers.Select(p => p.Pooler).ToArray();
        foreach (var silent in poolers.Where(p => p.Settings is null))
        {
            yield return new("PoolerSettings", CheckStatus.Warning,
                $"the settings of pooler {silent.Name} are not known{(silent.Evidence.Length > 0 ? $": {silent.Evidence}" : "")}",
                silent.ShutsDown
                    ? "wait until its last client has left, then start it again"
                    : "start it and its keeper, of this version: a planned failover has to pause it",
                Reason.PoolerUnreachable);
        }

        if (facts.View.Redirect?.InForce is { InCluster: false } away)
        {
            const string Name = "ClientsElsewhere";
            var led = $"switchover {away.RunId} has led the poolers to {away}";
            yield return away switch
            {
                { Servers: null } => new(Name, CheckStatus.Warning,
                    $"{led}, which is not of this cluster: they stay with that address when its server fails over",
                    "see that the address moves with its primary, or give the clients the poolers of that server"),
                { NoPrimary: true } => new(Name, CheckStatus.Failed, $"{led}, and no single primary is found among {away.Servers}",
                    "see that one of them is the primary, and that postgres.user gets into each from every node; "
                        + "the log of this primary's agent has their answers"),
                _ => new(Name, CheckStatus.Passed, $"{led}, the primary among {away.Servers}"),
            };
        }

        PreflightCheck[] late = [.. FailoverChecks.Proxies(facts.View, false, new FailoverRequest())];
        foreach (var check in late.Length > 0 || poolers.Length == 0
            ? late
            : [new("PoolerFollows", CheckStatus.Passed, "the template of every pooler leads to whoever is the next primary")])
        {
            yield return check;
        }

        PoolerInfo[] known = [.. poolers.Where(p => p.Settings is not null)];
        if (known.Length == 0)
        {
            yield break;
        }

        foreach (var pooler in known.Where(p => p.Obstacle is not null))
        {
            yield return new(
                "PoolerPausable", CheckStatus.Failed, $"pooler {pooler.Name} cannot be paused: {pooler.Obstacle}",
                "until then its clients notice every failover, or keep it from beginning", Reason.PreflightFailed);
        }

        foreach (var pooler in known.Where(p => p is { State: PoolerState.Paused, Lease: null }))
        {
            yield return new(
                "PoolerActive", CheckStatus.Warning, $"the clients of pooler {pooler.Name} wait: {pooler.Evidence}",
                $"Resume-PgPooler {pooler.Name}, unless whoever paused it is not done");
        }

        var failover = facts.Config.Failover;
        PreflightCheck[] checks =
        [
            .. Each(known, "QueryWaitTimeout", "clients wait for as long as a pause may last", p => QueryWait(p.Settings!, failover)),
            .. Each(known, "QueryTimeout", "no query is ended because it waited in a pause", p => Query(p.Settings!, failover)),
            .. Each(
                known, "TransactionTimeout", "no transaction is ended because it waited in a pause",
                p => Transaction(p.Settings!, failover)),
            .. Each(known, "PoolMode", "a pause waits for transactions, not for sessions", Mode),
            .. Each(known, "ServerLoginRetry", "a server that was gone is tried again within 1 s", p => LoginRetry(p.Settings!)),
            .. Each(
                known, "TcpUserTimeout", "a host that is gone without a word is given up when clients wait for its successor",
                p => TcpUser(p.Settings!, facts.Config.Leader.Ttl)),
            .. PoolerProductionChecks.Run(known),
            .. PoolerAccess.Check(facts),
        ];
        foreach (var check in checks)
        {
            yield return check;
        }

        yield return PoolSize(known, facts.View.Nodes);
    }

    private static PreflightCheck[] Each(
        PoolerInfo[] poolers, string name, string passed, Func<PoolerInfo, (CheckStatus Status, string Evidence, string Remedy)?> judge)
    {
        var objections = poolers.Select(p => (p.Name, Objection: judge(p))).Where(p => p.Objection is not null)
            .Select(p => new PreflightCheck(
                name, p.Objection!.Value.Status, $"pooler {p.Name}: {p.Objection.Value.Evidence}", p.Objection.Value.Remedy))
            .ToArray();
        return objections.Length > 0 ? objections : [new PreflightCheck(name, CheckStatus.Passed, passed)];
    }

    private static (CheckStatus Status, string Evidence, string Remedy)? QueryWait(PoolerSettings settings, FailoverConfig failover)
    {
        var remedy = Text(
            $"set query_wait_timeout above failover.pause_expiry ({failover.PauseExpiry.TotalSeconds} s), or 0, in its template");
        return settings.QueryWaitTimeoutSeconds switch
        {
            > 0 and var limit when limit <= failover.MigrateTimeout.TotalSeconds => (CheckStatus.Failed,
                Text($"it disconnects clients that have waited {limit} s (query_wait_timeout), and a failover may take ")
                    + Text($"{failover.MigrateTimeout.TotalSeconds} s (failover.migrate_timeout)"),
                remedy),
            > 0 and var limit when limit <= failover.PauseExpiry.TotalSeconds => (CheckStatus.Warning,
                Text($"it disconnects clients that have waited {limit} s (query_wait_timeout), and a pause that nobody ends lasts ")
                    + Text($"{failover.PauseExpiry.TotalSeconds} s (failover.pause_expiry)"),
                remedy),
            _ => null,
        };
    }

    private static (CheckStatus Status, string Evidence, string Remedy)? Query(PoolerSettings settings, FailoverConfig failover) =>
        settings.QueryTimeoutSeconds is > 0 and var limit && limit <= failover.PauseExpiry.TotalSeconds
            ? (CheckStatus.Warning,
                Text($"it disconnects clients whose query has taken {limit} s (query_timeout), and the wait in a pause counts"),
                Text($"bound queries by statement_timeout in PostgreSQL, or set query_timeout well above failover.pause_expiry ")
                    + Text($"({failover.PauseExpiry.TotalSeconds} s)"))
            : null;

    private static (CheckStatus Status, string Evidence, string Remedy)? Transaction(PoolerSettings settings, FailoverConfig failover) =>
        settings.TransactionTimeoutSeconds is > 0 and var limit && limit <= failover.PauseExpiry.TotalSeconds
            ? (CheckStatus.Warning,
                Text($"it disconnects clients whose transaction has taken {limit} s (transaction_timeout), and the wait in a pause counts"),
                Text($"bound transactions by transaction_timeout in PostgreSQL 17, or set PgBouncer's well above failover.pause_expiry ")
                    + Text($"({failover.PauseExpiry.TotalSeconds} s)"))
            : null;

    /// <summary>
    /// After a failover all poolers log in at once, and PgBouncer 1.22 and later drops everybody who waits for a pool whose first login is
    /// refused.
    /// </summary>
    private static PreflightCheck PoolSize(PoolerInfo[] poolers, IReadOnlyList<NodeObservation> nodes)
    {
        var most = poolers.Sum(p => p.MostServers ?? 0);
        var small = nodes.Select(n => (n.Name, Limit: n.Postgres?.HotStandbyLimits.GetValueOrDefault("max_connections") ?? 0))
            .Where(n => n.Limit > 0 && n.Limit < most).ToArray();
        return small.Length == 0
            ? new("PoolSize", CheckStatus.Passed, "every server takes as many connections as the poolers may open")
            : new("PoolSize", CheckStatus.Warning,
                Text($"the poolers may open {most} connections, ")
                    + Text($"and {string.Join(", ", small.Select(n => Text($"{n.Name} takes {n.Limit}")))} (max_connections): ")
                    + Text($"clients that wait for one that is refused are disconnected"),
                "lower default_pool_size or max_db_connections in the templates, or raise max_connections");
    }

    private static (CheckStatus Status, string Evidence, string Remedy)? Mode(PoolerInfo pooler) =>
        pooler.PoolMode?.Contains("session", StringComparison.Ordinal) == true
            ? (CheckStatus.Warning,
                $"pool_mode is {pooler.PoolMode}: a pause is reached only when the clients of every session have disconnected",
                "set pool_mode = transaction, where the application can do with it")
            : null;

    private static (CheckStatus Status, string Evidence, string Remedy)? LoginRetry(PoolerSettings settings) =>
        settings.ServerLoginRetrySeconds switch
        {
            > LongestLoginRetry and var retry => (CheckStatus.Warning,
                Text($"after a server could not be reached clients get an error for {retry} s (server_login_retry), ")
                    + Text($"though the next one could be"),
                "set server_login_retry = 0.1 in its template"),
            0 => (CheckStatus.Warning,
                "it tries a server that is gone without a break (server_login_retry = 0), which takes a whole processor",
                "set server_login_retry = 0.1 in its template"),
            _ => null,
        };

    private static (CheckStatus Status, string Evidence, string Remedy)? TcpUser(PoolerSettings settings, TimeSpan lease)
    {
        // Clients wait from three fifths of the lease on, and somebody else leads when it is over.
        var (limit, remedy) = (settings.TcpUserTimeoutMilliseconds,
            Text($"set tcp_user_timeout = {0.75 * lease.TotalMilliseconds:0}, three quarters of leader.ttl, in its template"));
        return limit switch
        {
            0 => (CheckStatus.Warning,
                "connections to a host that is gone without a word hang for as long as the system lets them (tcp_user_timeout = 0)",
                remedy),
            _ when limit > lease.TotalMilliseconds => (CheckStatus.Warning,
                Text($"connections to a host that is gone without a word hang for {limit} ms (tcp_user_timeout), ")
                    + Text($"and a takeover that comes before has to drop all clients of the database"),
                remedy),
            _ when limit < lease.TotalMilliseconds * 3 / 5 => (CheckStatus.Warning,
                Text($"it gives a silent host up after {limit} ms (tcp_user_timeout), before anybody lets its clients wait: ")
                    + Text($"they come back and are refused"),
                remedy),
            _ => null,
        };
    }

    private static string Text(FormattableString text) => text.ToString(CultureInfo.InvariantCulture);
}
