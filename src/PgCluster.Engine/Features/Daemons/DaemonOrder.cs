using System.Globalization;
using System.Text.Json;
using PgCluster.Engine.Features.MajorUpgrade;

namespace PgCluster.Engine.Features.Daemons;

/// <summary>What a daemon is told to do.</summary>
/// <param name="Kind">What.</param>
/// <param name="DrainTimeout">How long connections of the one that ends may go on; null for its agent.drain_timeout.</param>
internal sealed record DaemonOrder(DaemonOrderKind Kind, TimeSpan? DrainTimeout = null) : IJsonRecord;

/// <summary>What a daemon can be told.</summary>
internal enum DaemonOrderKind
{
    /// <summary>To start the one that follows it, by its own program and arguments.</summary>
    Upgrade = 0,

    /// <summary>To start one that takes over as far as it can without doing it.</summary>
    Rehearse,

    /// <summary>To end as it does at a SIGTERM.</summary>
    Stop,

    /// <summary>To let what its clients have begun come to its end, and then to end as it does at a SIGTERM.</summary>
    Drain,
}

/// <summary>Whether a daemon may be told something. Pure.</summary>
internal static class DaemonOrderRule
{
    /// <summary>Why not; null when it may.</summary>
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
