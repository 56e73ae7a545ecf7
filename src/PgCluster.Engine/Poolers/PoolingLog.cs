using Microsoft.Extensions.Logging;

namespace PgCluster.Engine.Poolers;

/// <summary>Log messages about pauses, repointing and etcd watches. The ids are stable.</summary>
internal static partial class PoolingLog
{
    [LoggerMessage(2000, LogLevel.Information, "Pooler {Pooler} paused by {Holder} until {ExpiresAt:o} (lease {Lease})")]
    public static partial void Paused(ILogger logger, string pooler, string holder, string lease, DateTimeOffset expiresAt);

    [LoggerMessage(9001, LogLevel.Warning, "Could not pause pooler {Pooler} for {Holder} (lease {Lease}): {Error}")]
    public static partial void PauseFailed(ILogger logger, string pooler, string holder, string lease, string error);

    [LoggerMessage(9002, LogLevel.Information, "Pooler {Pooler} resumed (lease {Lease}): {Cause}")]
    public static partial void Resumed(ILogger logger, string pooler, string lease, string cause);

    [LoggerMessage(9003, LogLevel.Error, "Could not resume pooler {Pooler} (lease {Lease}, {Cause}); retrying in {Delay}: {Error}")]
    public static partial void ResumeFailed(ILogger logger, string pooler, string lease, string cause, TimeSpan delay, string error);

    [LoggerMessage(9004, LogLevel.Warning, "The pause of pooler {Pooler} expired (lease {Lease})")]
    public static partial void Expired(ILogger logger, string pooler, string lease);

    [LoggerMessage(9005, LogLevel.Debug, "Ignored an outdated expiry timer of pooler {Pooler} (lease {Lease})")]
    public static partial void StaleExpiry(ILogger logger, string pooler, string lease);

    [LoggerMessage(9006, LogLevel.Information, "Connected to pooler {Pooler} and cleared any pause left by a previous controller")]
    public static partial void Recovered(ILogger logger, string pooler);

    [LoggerMessage(
        9007, LogLevel.Critical,
        "Pooler {Pooler} may remain paused (lease {Lease}): its controller could not resume it before exiting. "
        + "Start the controller again to resume it")]
    public static partial void ResumeGivenUp(ILogger logger, string pooler, string lease);

    [LoggerMessage(
        9008, LogLevel.Warning,
        "Dropping all connections to {Databases} in pooler {Pooler}, because some are still waiting for the failed primary")]
    public static partial void Killing(ILogger logger, string pooler, string databases);

    [LoggerMessage(
        9009, LogLevel.Information,
        "Pooler {Pooler} remains paused by {Holder} until {ExpiresAt:o}: lease {Lease} was inherited from the previous controller")]
    public static partial void Inherited(ILogger logger, string pooler, string holder, string lease, DateTimeOffset expiresAt);

    [LoggerMessage(9010, LogLevel.Warning, "Waiting for pooler {Pooler} to respond: {Error}")]
    public static partial void Awaited(ILogger logger, string pooler, string error);

    [LoggerMessage(9020, LogLevel.Information, "Pooler {Pooler} points to {Target} (etcd revision {Revision}, applied in {Elapsed})")]
    public static partial void Followed(ILogger logger, string pooler, string target, long revision, TimeSpan elapsed);

    [LoggerMessage(
        EventId = 9021,
        Message = "Could not repoint pooler {Pooler} to {Target} (etcd revision {Revision}); retrying every {Delay}: {Error}")]
    public static partial void FollowFailed(
        ILogger logger, LogLevel level, string pooler, string target, long revision, TimeSpan delay, string error);

    [LoggerMessage(9022, LogLevel.Warning, "Pooler {Pooler} was not repointed: {Problem}")]
    public static partial void NothingToFollow(ILogger logger, string pooler, string? problem);

    [LoggerMessage(9023, LogLevel.Information, "Pooler {Pooler} is ready to be repointed to {Target} for database move {Run}")]
    public static partial void Rehearsed(ILogger logger, string pooler, string target, Guid run);

    [LoggerMessage(9024, LogLevel.Warning, "Pooler {Pooler} cannot be repointed to {Target} for database move {Run}: {Objection}")]
    public static partial void Objected(ILogger logger, string pooler, string target, Guid run, string objection);

    [LoggerMessage(9025, LogLevel.Error, "The template of pooler {Pooler} is invalid, so a failover cannot repoint it: {Mistake}")]
    public static partial void TemplateMistaken(ILogger logger, string pooler, string mistake);

    [LoggerMessage(9026, LogLevel.Information, "The template of pooler {Pooler} is valid again")]
    public static partial void TemplateMended(ILogger logger, string pooler);

    [LoggerMessage(2041, LogLevel.Warning, "Could not watch the etcd key {Key}; retrying: {Error}")]
    public static partial void WatchFailed(ILogger logger, string key, string error);

    [LoggerMessage(2042, LogLevel.Warning, "Could not read the etcd key {Key}: {Error}")]
    public static partial void PollFailed(ILogger logger, string key, string error);
}
