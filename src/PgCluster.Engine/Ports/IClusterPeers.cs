namespace PgCluster.Engine.Ports;

/// <summary>Connects to the agents and pooler controllers of a cluster.</summary>
internal partial interface IClusterPeers
{
    /// <summary>The agent of a configured node.</summary>
    /// <exception cref="PgClusterException"><see cref="Reason.NodeNotFound"/>.</exception>
    INodeAgent Node(string name);

    /// <inheritdoc cref="Node"/>
    ILeaseGrantor Grantor(string name);

    /// <summary>The controller of a pooler.</summary>
    /// <param name="keeper">The controller's host:port.</param>
    IPoolerAgent Pooler(string name, string keeper);

    /// <summary>Whether PostgreSQL responds to a direct connection, without its agent. A refused login counts as a response.</summary>
    Task<bool> PostgresAnswersAsync(string host, int port, CancellationToken cancellationToken);

    /// <summary>
    /// Whether a node's kernel accepts or refuses a TCP connection. It does so even when all processes are slow or frozen. The caller's
    /// token is the only timeout.
    /// </summary>
    Task<bool> HostAnswersAsync(string node, CancellationToken cancellationToken);
}

/// <summary>Peers whose nodes may have no agents.</summary>
internal interface IAgentSubstitutes
{
    /// <summary>Returns what takes the place of a node's agent; null where the nodes have agents.</summary>
    Func<string, ICommonNodeAgent>? Substitute { get; }
}

internal static class ClusterPeers
{
    /// <summary>What a node can do under every manager: its agent, or a direct connection where the nodes have no agents.</summary>
    /// <exception cref="PgClusterException"><see cref="Reason.NodeNotFound"/>.</exception>
    public static ICommonNodeAgent Server(this IClusterPeers peers, string name) =>
        (peers as IAgentSubstitutes)?.Substitute?.Invoke(name) ?? peers.Node(name);
}
