namespace PgCluster.Engine.Nodes;

/// <summary>Stops the server of a node that shuts down, after the agent's loop has ended.</summary>
internal sealed class NodeShutdown(NodeContext node, NodeLeader leader)
{
    /// <summary>False for a server that the agent only observes: before the adoption, or in a data directory of another cluster.</summary>
    public bool IsServerManaged => node is { WaitsFor: null, Cluster: { } cluster } && !cluster.IsForeign(node.Status?.SystemIdentifier);

    /// <summary>A node that still leads pauses the poolers first and releases the lease last, so that a standby takes over at once.</summary>
    public async Task RunAsync(string why)
    {
        if (node.Lease is { IsHeld: true, Enforced: true, Term: { } term })
        {
            leader.Pause.Begin(term);
        }

        await FastShutdown.OrImmediateAsync(node, node.Config.Failover.MigrateTimeout);
        await node.MarkDeposedAsync();
        await node.Lease.ReleaseAsync(why, CancellationToken.None);
    }
}
