using PgCluster.Engine.Node;

namespace PgCluster.Engine.Features.Sites;

/// <summary>Reports the node's site and etcd, and on the leader the lag of the remote site.</summary>
internal sealed class SiteDuty(NodeContext node) : NodeDuty
{
    private readonly NodeConfig[] _remote = [.. node.Config.Nodes.Where(other => other.Site != node.Self.Site)];
    private readonly StoreLocation? _store =
        node.Config.Etcd.Epoch > 1 || node.Config.StoreSite is not null ? StoreLocation.Of(node.Config) : null;

    private (string? Term, LinkMeter Meter)? _measurement;
    private SiteLink? _link;

    public override Task LeadAsync(ClusterState state, CancellationToken cancellationToken)
    {
        if (_remote.Length > 0 && node.Status is { State: NodeState.Running } primary)
        {
            if (_measurement is not { } current || current.Term != node.Lease.Term)
            {
                _measurement = current = (node.Lease.Term, new(_remote, node.Config.Health.FailoverTimeout));
            }

            _link = current.Meter.Measure(primary, node.Time.GetElapsedTime(0));
        }

        return Task.CompletedTask;
    }

    public override NodeReport AddTo(NodeReport report) => report with
    {
        Site = new(node.Self.Site, node.IsRemote, _measurement?.Term == node.Lease.Term ? _link : null) { Store = _store },
    };
}
