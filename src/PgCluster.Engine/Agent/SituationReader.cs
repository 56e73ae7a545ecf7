using PgCluster.Engine.Rules;
using PgCluster.Engine.State;

namespace PgCluster.Engine.Agent;

/// <summary>What one round has read from etcd.</summary>
/// <param name="Generation">The store's generation when <paramref name="State"/> was read.</param>
/// <param name="LeaderReport">The report of the leader; null when this node leads, no node does, or it has none.</param>
/// <param name="WaitsFor">See <see cref="NodeContext.WaitsFor"/>.</param>
internal sealed record StoreReading(ClusterState State, int Generation, NodeReport? LeaderReport, string? WaitsFor);

/// <summary>Reads from etcd what a round decides by. It changes nothing, neither in etcd nor in the agent.</summary>
internal static class SituationReader
{
    /// <param name="lastLeader">The leader of the previous round. As a rule it still leads, and its report needs no second request.</param>
    public static async Task<StoreReading> ReadAsync(NodeContext node, string? lastLeader, CancellationToken cancellationToken)
    {
        var expected = lastLeader == node.Self.Name ? null : lastLeader;
        var state = await ClusterState.ReadAsync(
            node.Store, node.Config, expected is null ? [] : [StoreKeys.Nodes + expected], cancellationToken);
        var generation = node.Store.Generation;
        var report = state.Leader is not { Node: var leader } || leader == node.Self.Name ? null
            : leader != expected ? await node.ReportOfAsync(leader, cancellationToken)
            : state[StoreKeys.Nodes + expected] is { } entry ? NodeReport.FromJson(entry.Value)
            : null;
        var waitsFor = (node.Cluster ?? state.Cluster) is null && state[StoreKeys.LastLeader] is null
            ? FirstStartRule.WhyWait(node.Config, await node.Store.GetReportsAsync(cancellationToken))
            : null;
        return new(state, generation, report, waitsFor);
    }
}
