using PgCluster.Engine.Configuration;
using PgCluster.Engine.State;

namespace PgCluster.Engine.Rules;

/// <summary>What becomes of a leader whose PostgreSQL died under a living agent.</summary>
internal static class CrashRule
{
    // So often it is started in place within that time; a server that crashes again has not come back.
    private const int MostRestarts = 3;
    private static readonly TimeSpan RestartsWithin = TimeSpan.FromMinutes(10);

    /// <summary>
    /// True when it hands over at once. By default that is when a standby was synchronous, so that somebody has every acknowledged commit;
    /// whatever was configured, when it crashes again and again; never when there is nobody to hand over to.
    /// </summary>
    /// <param name="policy">The synchronous policy on record.</param>
    /// <param name="last">The server as it was last seen serving; null when this agent has not seen that.</param>
    /// <param name="restarts">How long ago this agent started it in place after a crash, each time.</param>
    public static bool ReleasesLeadership(
        ClusterConfig config, NodeConfig self, SynchronousPolicyRecord? policy, PostgresStatus? last, IEnumerable<TimeSpan> restarts)
    {
        return AnotherMayTakeOver(config, self)
            && (restarts.Count(ago => ago < RestartsWithin) >= MostRestarts || config.Failover.PrimaryCrash switch
            {
                CrashPolicy.Failover => true,
                CrashPolicy.Restart => false,
                _ => last is null ? policy is { Count: > 0 } : StandbysHaveEveryCommit(config, self, policy, last),
            });
    }

    /// <summary>
    /// True when another node could replace this one without a person: only then this one has to stop when it cannot renew its lease.
    /// </summary>
    public static bool AnotherMayTakeOver(ClusterConfig config, NodeConfig self) =>
        config.Failover.Mode == FailoverMode.Automatic && config.Nodes.Any(n => n.Name != self.Name && !n.NoFailover);

    /// <summary>Whether the standbys that streamed before the crash are a quorum.</summary>
    private static bool StandbysHaveEveryCommit(ClusterConfig config, NodeConfig self, SynchronousPolicyRecord? policy, PostgresStatus last)
    {
        (string Name, PostgresStatus? Server)[] nodes = [.. config.Nodes.Select(n => (n.Name, StandbyOf(n.Name)))];
        var quorum = new CommitQuorum(policy, new LastLeader(self.Name, last.Timeline, "") { DurabilityGaps = last.DurabilityGaps }, nodes);
        return nodes.Any(n => n.Server is not null && quorum.Judge(n.Name).IsComplete);

        PostgresStatus? StandbyOf(string name) =>
            last.Standbys.FirstOrDefault(s => s.Name == name && s.State is "streaming" or "catchup") is { } peer
                ? new() { Role = NodeRole.Standby, State = NodeState.Running, Timeline = last.Timeline, Lsn = peer.FlushLsn }
                : null;
    }

    /// <summary>
    /// How long others may take to be elected before a leader that has handed over comes back in place: two rounds of votes.
    /// </summary>
    public static TimeSpan ChanceForOthers(ClusterConfig config) => config.Failover.HealthCheckTimeout * 2;
}
