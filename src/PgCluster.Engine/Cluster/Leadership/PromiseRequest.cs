namespace PgCluster.Engine.Cluster;

/// <summary>Asks an agent not to replace a leader that cannot write to etcd (leader.failsafe).</summary>
/// <param name="StoreIsFull">True if etcd responds but is full. The agent then promises even if leader.failsafe is off.</param>
internal sealed record PromiseRequest(string Leader, string Term, bool StoreIsFull)
{
    /// <summary>How long the leader relies on the promise; null from a leader of version 0.2.0 or earlier.</summary>
    public TimeSpan? Length { get; init; }

    /// <summary>The leader's write position, from which failover.max_data_loss is measured; null when unknown.</summary>
    public WalPosition? Position { get; init; }

    /// <summary>True if the leader's server has been unable to serve clients for so long that it should be replaced.</summary>
    public bool HasFailed { get; init; }
}
