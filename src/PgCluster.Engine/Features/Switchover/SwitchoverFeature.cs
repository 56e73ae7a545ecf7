using PgCluster.Engine.Leadership;
using PgCluster.Engine.Node;

namespace PgCluster.Engine.Features.Switchover;

/// <summary>The poolers' part in a database move. The leader resolves the redirect of a move that was interrupted.</summary>
internal sealed class SwitchoverFeature : Feature
{
    public override NodeDuty CreateDuty(NodeContext node, NodeStepDown stepDown, ServerStart start) => new Duty(node);

    private sealed class Duty(NodeContext node) : NodeDuty
    {
        // Until failover.pause_expiry has passed, the command that created the redirect may still hold a pause.
        private readonly RedirectSettler _redirects =
            new(node.Server, node.Store, node.Config.Failover.PauseExpiry, node.Time, node.Logger, node.Config.Nodes);

        public override Task LeadAsync(ClusterState state, CancellationToken cancellationToken) =>
            _redirects.ReconcileAsync(state, cancellationToken);
    }
}
