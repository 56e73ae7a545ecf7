using Microsoft.Extensions.Logging;
using PgCluster.Engine.Replication;

namespace PgCluster.Engine.Managers.Pacemaker;

/// <summary>Log messages of an agent about Pacemaker. Ids are stable.</summary>
internal static partial class PacemakerLog
{
    [LoggerMessage(9101, LogLevel.Warning, "Could not reconcile with Pacemaker ({Reason}): {Message}")]
    public static partial void RoundFailed(ILogger logger, Reason reason, string message);

    [LoggerMessage(9102, LogLevel.Information, "Pacemaker reports {Primary} as the primary and {Synchronous} as the synchronous standby")]
    public static partial void Roles(ILogger logger, string primary, string synchronous);

    [LoggerMessage(9103, LogLevel.Warning, "The state of Pacemaker cannot be used: {Why}")]
    public static partial void Unusable(ILogger logger, string why);

    [LoggerMessage(9104, LogLevel.Information, "Published {Node} ({Address}) as the primary at revision {Revision}")]
    public static partial void Published(ILogger logger, string address, string node, long revision);

    [LoggerMessage(9105, LogLevel.Information, "Asked Pacemaker to move the primary to {Target} for operation {Operation}")]
    public static partial void Moving(ILogger logger, string target, string operation);

    [LoggerMessage(9106, LogLevel.Warning, "Reverted the Pacemaker change {Kind} {Target} because the etcd key {While} no longer exists")]
    public static partial void TakenBack(ILogger logger, CleanupKind kind, string target, string @while);

    [LoggerMessage(9107, LogLevel.Information, "Applied the Pacemaker change {Kind} {Target} for as long as the etcd key {While} exists")]
    public static partial void Mirrored(ILogger logger, CleanupKind kind, string target, string @while);

    [LoggerMessage(
        9108, LogLevel.Warning, "Removed the old primary's lock file; Pacemaker will start the server as a standby of {Primary}: {Why}")]
    public static partial void LockFileRemoved(ILogger logger, string primary, string why);

    [LoggerMessage(9109, LogLevel.Error, "The server needs a repair before it can be a standby of {Primary}: {Why}")]
    public static partial void NeedsRepair(ILogger logger, string primary, string why);

    [LoggerMessage(9110, LogLevel.Information, "Cannot watch Pacemaker for changes; polling every {Seconds} s instead: {Why}")]
    public static partial void NotWatching(ILogger logger, double seconds, string why);

    [LoggerMessage(9111, LogLevel.Error, "Unexpected error in the agent's main loop under Pacemaker")]
    public static partial void Defect(ILogger logger, Exception error);

    [LoggerMessage(9112, LogLevel.Warning, "Rejoining as a standby of {Primary} with method {Method}: {Why}")]
    public static partial void Rejoining(ILogger logger, string primary, RejoinMethod method, string why);

    [LoggerMessage(9113, LogLevel.Warning, "Taking a base backup because pg_rewind failed: {Error}")]
    public static partial void RewindFailed(ILogger logger, string error);

    [LoggerMessage(9114, LogLevel.Warning, "Waiting for Pacemaker to report the data directory of {Node}: {Why}")]
    public static partial void WaitsForDataDirectory(ILogger logger, string node, string why);

    [LoggerMessage(9115, LogLevel.Warning, "Refreshing the resource without knowing whether Pacemaker is starting it: {Why}")]
    public static partial void PlanUnknown(ILogger logger, string why);
}
