using PgCluster.Engine.Leadership;
using PgCluster.Engine.Node;
using PgCluster.Engine.Operations;

namespace PgCluster.Engine.Features.Sites;

/// <summary>The reports and checks of a second site. The core follows <see cref="SiteLayout"/>.</summary>
internal sealed class SitesFeature : Feature
{
    public override NodeDuty? CreateDuty(NodeContext node, NodeStepDown stepDown, ServerStart start) => new Duty(node);

    public override IEnumerable<PreflightCheck> Check(CheckupFacts facts) => SiteCheckup.Run(facts);

    public override IEnumerable<PreflightCheck> FindObstacles(ClusterView view, string kind, IReadOnlyList<string> nodes) =>
        kind == OperationKinds.MajorUpgrade && SiteCheckup.CheckLink(view) is { Status: CheckStatus.Failed } cut
        && view.Nodes.Any(node => node.Node is { IsRemote: true, Suspended: null })
            ? [cut with { Remedy = "restore the link, or suspend the site's nodes to let them take base backups afterwards" }]
            : [];

    private sealed class Duty(NodeContext node) : NodeDuty
    {
        private readonly NodeConfig[] _remote = [.. node.Config.Nodes.Where(other => other.Site != node.Self.Site)];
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

        public override NodeReport AddTo(NodeReport report) =>
            report with { Site = new(node.Self.Site, node.IsRemote, _measurement?.Term == node.Lease.Term ? _link : null) };
    }
}
