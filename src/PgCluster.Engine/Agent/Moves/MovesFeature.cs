using PgCluster.Engine.Configuration;
using PgCluster.Engine.Operations;
using PgCluster.Engine.Ports;
using PgCluster.Engine.Rules;
using PgCluster.Engine.State;

namespace PgCluster.Engine.Agent;

/// <summary>The poolers' part in a database move. The leader resolves the redirect of a move that was interrupted.</summary>
internal sealed class MovesFeature : Feature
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
