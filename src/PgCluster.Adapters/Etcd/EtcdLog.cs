using Microsoft.Extensions.Logging;
using Grpc.Core;

namespace PgCluster.Adapters.Etcd;

/// <summary>What is logged about etcd: events 2100 to 2199.</summary>
internal static partial class EtcdLog
{
    [LoggerMessage(2100, LogLevel.Debug, "Request {Method} to etcd at {Endpoint} failed: {Status} {Detail}", EventName = "etcd.try_failed")]
    public static partial void TryFailed(ILogger logger, string method, string endpoint, StatusCode status, string detail);

    [LoggerMessage(9201, LogLevel.Warning, "A user is configured for etcd at {Endpoints}, but etcd authentication is not enabled",
        EventName = "etcd.authentication_not_enabled")]
    public static partial void AuthenticationNotEnabled(ILogger logger, string endpoints);

    [LoggerMessage(2110, LogLevel.Debug, "Acquired etcd lease {Lease} with a TTL of {Seconds} s", EventName = "etcd.lease.granted")]
    public static partial void LeaseGranted(ILogger logger, string lease, double seconds);

    [LoggerMessage(2111, LogLevel.Warning, "Could not renew etcd lease {Lease} at {Endpoint}: {Detail}",
        EventName = "etcd.lease.renewal_failed")]
    public static partial void RenewalFailed(ILogger logger, string lease, string endpoint, string detail);

    [LoggerMessage(2112, LogLevel.Warning, "Lost etcd lease {Lease}: {Why}", EventName = "etcd.lease.lost")]
    public static partial void LeaseLost(ILogger logger, string lease, string why);

    [LoggerMessage(2113, LogLevel.Warning, "Could not revoke etcd lease {Lease}, which will expire after its TTL: {Detail}",
        EventName = "etcd.lease.revoke_failed")]
    public static partial void RevokeFailed(ILogger logger, string lease, string detail);

    [LoggerMessage(
        2120, LogLevel.Debug, "Started the etcd watch on {Key} at {Endpoint} from revision {Revision}", EventName = "etcd.watch.started")]
    public static partial void WatchStarted(ILogger logger, string key, long revision, string endpoint);

    [LoggerMessage(
        2121, LogLevel.Debug, "The etcd watch on {Key} at {Endpoint} was interrupted and will resume from revision {Revision}: {Detail}",
        EventName = "etcd.watch.broken")]
    public static partial void WatchBroken(ILogger logger, string key, string endpoint, long revision, string detail);

    [LoggerMessage(
        2122, LogLevel.Warning, "The etcd watch on {Key} missed events: etcd has compacted its history up to revision {Revision}",
        EventName = "etcd.watch.gap")]
    public static partial void WatchGap(ILogger logger, string key, long revision);

    [LoggerMessage(
        2123, LogLevel.Warning, "Pausing the etcd watch on {Key} before revision {Revision}: events arrive faster than they are processed",
        EventName = "etcd.watch.slow_reader")]
    public static partial void SlowReader(ILogger logger, string key, long revision);

    [LoggerMessage(2124, LogLevel.Warning, "The etcd watch on {Key} stopped: {Detail}", EventName = "etcd.watch.ended")]
    public static partial void WatchEnded(ILogger logger, string key, string detail);

    [LoggerMessage(2130, LogLevel.Debug, "Acquired etcd lock {Key} as {Holder} for {Purpose}", EventName = "etcd.lock.acquired")]
    public static partial void LockAcquired(ILogger logger, string key, string holder, string purpose);

    [LoggerMessage(2131, LogLevel.Error, "Lost etcd lock {Key}: its key was deleted", EventName = "etcd.lock.lost")]
    public static partial void LockLost(ILogger logger, string key);
}
