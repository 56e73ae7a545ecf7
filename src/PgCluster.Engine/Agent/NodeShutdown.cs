namespace PgCluster.Engine.Agent;

/// <summary>Stops the server of a node that shuts down, after the agent's loop has ended.</summary>
internal sealed class NodeShutdown(NodeContext node, AutomaticFailover failover)
{
    /// <summary>False for a server that the agent only observes: before the adoption, or in a data directory of another cluster.</summary>
    public bool IsServerManaged => node is { WaitsFor: null, Cluster: { } cluster } && !cluster.IsForeign(node.Status?.SystemIdentifier);

    /// <summary>
    /// A node that still leads pauses the poolers first and releases the lease last, so that a standby takes over at once.
    /// </summary>
    public Task RunAsync(string why) => failover.ShutDownAsync(why);
}
