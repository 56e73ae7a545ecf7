namespace PgCluster.Engine.Cluster;

/// <summary>
/// Value of <c>/leader</c>: the node that may run as a primary. It is written before that node's server may accept writes, under a lease
/// that expires when its agent dies.
/// </summary>
/// <param name="Timeline">The leader's timeline.</param>
/// <param name="Term">The unique id of this term of leadership.</param>
/// <param name="YieldsTo">
/// The operation for which the leader has cleanly stopped its server; otherwise null. That operation's target may acquire the lease.
/// </param>
internal sealed record LeaderRecord(string Node, int Timeline, string Term, string? YieldsTo = null) : IKeyedRecord
{
    /// <summary>The shutdown checkpoint while the leader yields. Null before 0.4.0, where only the step "prove" verifies it.</summary>
    public Lsn? Checkpoint { get; init; }

    public static string Key => StoreKeys.Leader;
}

/// <summary>
/// Value of <c>/leader-beat</c>, which the leader rewrites throughout its term. A node that sees no heartbeat for the length of the lease
/// knows that the leader has stopped, even if the lease has not expired in etcd. etcd restarts every lease when its own leader changes,
/// which happens when that member was on the lost host.
/// </summary>
/// <param name="Term">The sender's term.</param>
/// <param name="TtlSeconds">The length of the lease in seconds, as configured on the leader.</param>
internal sealed record LeaderHeartbeat(string Term, double TtlSeconds) : IJsonRecord;
