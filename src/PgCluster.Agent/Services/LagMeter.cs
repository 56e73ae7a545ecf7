using PgCluster.Engine.Health;
using PgCluster.Engine.Node;
using PgCluster.Engine.Operations;

namespace PgCluster.Agent.Services;

/// <summary>Feeds <see cref="StandbyLag"/> from the agent's health probes, so that HTTP, metrics and gRPC report the same lag.</summary>
internal sealed class LagMeter(AgentLoop node, HealthMonitor monitor, string name, TimeProvider time)
{
    private readonly StandbyLag _lag = new(time);

    /// <summary>The position that the lag is counted from.</summary>
    public WalEnd End => _lag.Reference(KnownEnd);

    private WalEnd KnownEnd
    {
        get
        {
            // Without the leader's record in etcd and without every agent, a primary may have written more than is known here. Without
            // most agents, it is not even known whether there is a primary.
            var end = WalEnd.Of(monitor.Servers, node.LastLeader);
            return end.HasPrimary || monitor.HearsAll || (node.StoreReachable && node.LastLeader is not null)
                ? end
                : end with { HasPrimary = !monitor.HearsMost, Lsn = null };
        }
    }

    /// <summary>To be called after each round of the monitor.</summary>
    public void Sample() => _lag.Record(KnownEnd, monitor.Servers, monitor.LastProbe(name)?.Report?.Postgres);

    /// <summary>The report with the lag measured against the primary.</summary>
    public NodeReport Measure(NodeReport report) => report with { Postgres = _lag.Measure(report.Postgres, KnownEnd) };
}
