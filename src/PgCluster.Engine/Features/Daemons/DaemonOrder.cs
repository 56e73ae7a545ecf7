using System.Globalization;

namespace PgCluster.Engine.Features.Daemons;

/// <summary>A command to a daemon.</summary>
/// <param name="DrainTimeout">How long the exiting process may keep its connections; null for its agent.drain_timeout.</param>
internal sealed record DaemonOrder(DaemonOrderKind Kind, TimeSpan? DrainTimeout = null) : IJsonRecord;

internal enum DaemonOrderKind
{
    /// <summary>Start a successor with the daemon's own program and arguments.</summary>
    Upgrade = 0,

    /// <summary>Start a successor as a dry run, which stops short of replacing the daemon.</summary>
    Rehearse,

    /// <summary>Stop as on SIGTERM.</summary>
    Stop,

    /// <summary>Let the clients finish their work, and then stop as on SIGTERM.</summary>
    Drain,
}

/// <summary>Decides whether a daemon can accept an order.</summary>
internal static class DaemonOrderRule
{
    /// <summary>Null when the order is allowed.</summary>
    public static PgClusterException? Refusal(ClusterDaemon daemon, DaemonOrderKind kind)
    {
        var who = string.Create(CultureInfo.InvariantCulture, $"{daemon.Name} (pid {daemon.Pid} on {daemon.Machine})");
        return (daemon, kind) switch
        {
            ({ State: not DaemonState.Running }, _) =>
                Refused(Reason.PlanStale, $"{who} is in state {daemon.State}; a daemon accepts commands only in state Running"),
            ({ CanBeFollowed: false }, DaemonOrderKind.Upgrade or DaemonOrderKind.Rehearse) => Refused(
                Reason.NotSupportedHere,
                $"{who} cannot be upgraded in place; set agent.handoff_directory in its configuration and restart it once"),
            ({ CanBeFollowed: false }, DaemonOrderKind.Drain) => Refused(
                Reason.NotSupportedHere, $"{who} cannot drain, because agent.handoff_directory is not set; stop it without draining"),
            ({ Unit: { } unit }, DaemonOrderKind.Stop or DaemonOrderKind.Drain) =>
                Refused(Reason.NotSupportedHere, $"systemd would restart {who}; run systemctl stop {unit} on that host instead"),
            _ => null,
        };

        PgClusterException Refused(Reason reason, string why) => new(reason, why) { Target = daemon.Name };
    }
}
