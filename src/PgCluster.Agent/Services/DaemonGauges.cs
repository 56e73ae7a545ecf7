using PgCluster.Adapters.Certificates;
using PgCluster.Engine.Features.Notifications;

namespace PgCluster.Agent.Services;

/// <summary>The metrics of a daemon's own parts, whatever kind of daemon it is.</summary>
internal static class DaemonGauges
{
    public static void AddProcess(this PrometheusText text, ClusterConfig config)
    {
        text.Gauge("pgcluster_build_info", "Always 1. The version label is the daemon's version.",
            1, "," + PrometheusText.Label("version", ProductVersion.Text));
        foreach (var file in CertificateFiles.Read(config))
        {
            text.Gauge("pgcluster_certificate_expiry_timestamp_seconds",
                "Expiry time of the certificate file that the option label names, as Unix time; 0 if the file is unusable.",
                file.At.ToUnixTimeSeconds(), "," + PrometheusText.Label("option", file.Option));
        }
    }

    public static void AddPauses(this PrometheusText text, IEnumerable<ControlledPooler> poolers)
    {
        foreach (var pooler in poolers)
        {
            text.Gauge("pgcluster_pooler_paused", "1 while this daemon keeps the pooler paused.",
                pooler.Keeper.Status.State == PoolerState.Active ? 0 : 1, "," + PrometheusText.Label("pooler", pooler.Config.Name));
        }
    }

    public static void AddNotifications(this PrometheusText text, IReadOnlyList<NotificationCounts> receivers)
    {
        foreach (var counts in receivers)
        {
            text.Gauge(
                "pgcluster_notifications_pending", "Number of events queued for delivery to the receiver.", counts.Pending, Of(counts));
        }

        foreach (var counts in receivers)
        {
            text.Counter("pgcluster_notifications_dropped_total", "Number of events that this agent failed to deliver to all recipients.",
                counts.Dropped, Of(counts));
        }

        static string Of(NotificationCounts counts) => "," + PrometheusText.Label("receiver", counts.Receiver);
    }
}
