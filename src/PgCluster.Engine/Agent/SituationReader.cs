using PgCluster.Engine.Rules;
using PgCluster.Engine.State;

namespace PgCluster.Engine.Agent;

/// <summary>What one round has read from etcd.</summary>
/// <param name="Generation">The <see cref="RecordAge.Generation"/> at which <paramref name="State"/> was read.</param>
/// <param name="LeaderReport">The leader's report; null if this node is the leader, or there is no leader or no report.</param>
/// <param name="WaitsFor">See <see cref="NodeContext.WaitsFor"/>.</param>
internal sealed record StoreReading(ClusterState State, int Generation, NodeReport? LeaderReport, string? WaitsFor)
{
    /// <summary>True if a major upgrade has left the cluster without a leader, and the agent that is to take the lease runs.</summary>
    public bool HasUpgradeAgent { get; init; }
}

/// <summary>Reads a round's input from etcd.</summary>
internal static class SituationReader
{
    /// <param name="lastLeader">The leader in the previous round. It usually still is, so its report is read in the same request.</param>
    public static async Task<StoreReading> ReadAsync(NodeContext node, string? lastLeader, CancellationToken cancellationToken)
    {
        var expected = lastLeader == node.Self.Name ? null : lastLeader;
        var state = await node.ReadStateAsync(
            expected is null ? [StoreKeys.Settings] : [StoreKeys.Settings, StoreKeys.Nodes + expected], cancellationToken);
        var generation = node.Records.Generation;
        var report = state.Leader is not { Node: var leader } || leader == node.Self.Name ? null
            : leader != expected ? await node.ReportOfAsync(leader, cancellationToken)
            : state[StoreKeys.Nodes + expected] is { } entry ? NodeReport.FromJson(entry.Value)
            : null;
        var waitsFor = state.IsReleased ? "it was released, and only Initialize-PgCluster adopts it again"
            : (node.Cluster ?? state.Cluster) is null && state[StoreKeys.LastLeader] is null
            ? FirstStartRule.WhyWait(node.Config, await node.Store.GetReportsAsync(cancellationToken))
            : null;
        return new(state, generation, report, waitsFor)
        {
            HasUpgradeAgent = state is { Leader: null, Upgrade: { Hold: null, IsSettled: false } upgrade }
                && upgrade.Term == state.LastLeader?.Term && await node.ReportOfAsync(upgrade.Node, cancellationToken) is not null,
        };
    }
}
