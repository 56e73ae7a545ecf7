using PgCluster.Engine.Health;

namespace PgCluster.Agent.Services;

/// <summary>The metrics of an observer's probes of all nodes, and of the quorum's verdict.</summary>
internal sealed class HealthGauges(HealthMonitor monitor, HealthWatch watch, ClusterConfig config)
{
    public void AddTo(PrometheusText text)
    {
        var consensus = watch.Now();
        foreach (var node in config.Nodes)
        {
            text.Gauge(
                "pgcluster_node_healthy_local", "1 if this observer considers the node healthy, after three successful probes in a row.",
                monitor.LocalState(node.Name) == HealthState.Healthy ? 1 : 0, Of(node));
        }

        foreach (var node in config.Nodes)
        {
            text.Gauge(
                "pgcluster_node_healthy", "Result of the health vote on the node: 1 healthy, 0 unhealthy, -1 too few observers reporting.",
                consensus.Of(node.Name).State switch { HealthState.Healthy => 1, HealthState.Unhealthy => 0, _ => -1 }, Of(node));
        }

        foreach (var node in config.Nodes)
        {
            text.Gauge(
                "pgcluster_node_probe_seconds", "Duration of the last health probe of the node, in seconds.",
                monitor.LastProbe(node.Name)?.Latency.TotalSeconds ?? 0, Of(node));
        }

        text.Gauge("pgcluster_health_voters", "Number of health observers that have a vote.", consensus.Voters.Count);
        text.Gauge("pgcluster_health_voters_present", "Number of voting observers that are currently reporting.", consensus.Present.Count);
        text.Gauge("pgcluster_health_votes_needed", "Number of votes required to declare a node healthy.", consensus.Needed);
        text.Gauge("pgcluster_store_writable", "1 if etcd has accepted this daemon's health report within health.failover_timeout.",
            monitor.SinceWritten < config.Health.FailoverTimeout ? 1 : 0);
        text.AddProcess(config);
    }

    private static string Of(NodeConfig node) => "," + PrometheusText.Label("peer", node.Name);
}
